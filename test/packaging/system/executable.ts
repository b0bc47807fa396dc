/** The executable, alone on a machine that has the C and C++ libraries, but no Node. */
import assert from "node:assert/strict";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { NODE, PACKAGES } from "../../../packaging/release.ts";
import { brokenLinks } from "../../manual/links.ts";
import { reference } from "../../support/binaries.ts";
import { COPIED_ARCHIVE } from "../../support/copied-archive.ts";
import { checkSbom } from "../../support/sbom.ts";
import { host, type Program, Root, type Start } from "./root.ts";
import { allCommands } from "../../../src/main/dispatch/command-names.ts";
import { isOwn } from "../../../src/cli/command/command.ts";

const WALNUT = "/alone/walnut";
const AS_USER: Start = { user: [1234, 1234], cwd: "/data" };
const READY = "ready to serve client requests";
const LIBRT = "/lib/x86_64-linux-gnu/librt.so.1";
const PACKED_BYTES_MAX = 63e6;

/**
 * Each command for files, and what it must print, on the directory of a stopped member. `recover`
 * writes `old.db`.
 */
const ON_FILES: readonly (readonly [command: string, output: RegExp])[] = [
  ["wal verify default.etcd", /entries/],
  ["wal dump default.etcd", /greeting/],
  ["wal repair default.etcd", /nothing/i],
  ["db check default.etcd", /: consistent$/m],
  ["db stats default.etcd", /key/],
  ["doctor default.etcd", /Healthy/],
  ["log default.etcd", /greeting/],
  ["history default.etcd greeting", /hello/],
  ["sizes default.etcd", /greeting/],
  ["export default.etcd --format=yaml", /greeting/],
  ["recover default.etcd --to=rev:2 -o old.db", /old\.db/],
  ["undo default.etcd --revision=3", /greeting/],
  ["diff backup.db default.etcd", /No key differs/],
  ["archive verify file:///data/archive", /Recovered as a test/],
  ["snapshot status old.db", /^[0-9a-f]+, 2,/],
  ["snapshot restore backup.db --data-dir=restored.etcd", /^/],
  ["hashkv restored.etcd/member/snap/db", /^\d+, \d{13,},/],
  ["snapshot restore backup.db --data-dir=survivor.etcd", /^/],
  ["autopilot continue survivor.etcd --yes", /The order is saved in the data directory/],
  ["autopilot set-aside survivor.etcd --yes", /member\.kept-/],
  ["check v2store --data-dir=default.etcd", /No custom content/],
  ["defrag --data-dir=default.etcd", /^/],
  ["migrate --data-dir=default.etcd --target-version=3.5", /^/],
];
/** These have tests of their own, below and in `secure-cluster.ts`. */
const OTHERS = [
  "archive run",
  "archive hand-over",
  "archive fetch",
  "autopilot restore",
  "db salvage",
  "import",
  "auth export",
  "auth import",
  "auth diff",
  "open",
  "top",
  "init",
  "certificate",
  "authority add",
  "authority switch",
  "authority remove",
  "authority list",
  "authority revoke",
];

function bareMachine(): Root {
  const root = new Root();
  root.addProgram(PACKAGES.executable, WALNUT);
  // Part of the C library, and linked by the native bcrypt.
  root.write(LIBRT, readFileSync(LIBRT), 0o755);
  for (const folder of ["/tmp", "/data"]) {
    mkdirSync(root.path(folder));
    chmodSync(root.path(folder), 0o1777);
  }
  root.mountSystem();
  return root;
}

test("the packed executable is below 63 MB, and has the licenses", () => {
  assert.ok(statSync(PACKAGES.packedExecutable).size < PACKED_BYTES_MAX);
  const licenses = host("tar", "-xOzf", PACKAGES.packedExecutable, "--occurrence", "LICENSES.txt");
  for (const name of [
    "walnut",
    "Node.js",
    "commander",
    "@koromix/koffi-linux-x64",
    "@node-rs/bcrypt-linux-x64-gnu",
  ]) {
    assert.match(licenses, new RegExp(`^${name} \\d`, "m"));
  }
});

test("each package has the NOTICE, and a valid SBOM with all that it contains", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-sbom-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const read = (path: string): string => readFileSync(join(folder, path), "utf8");
  const check = async (notice: string, sbom: string, others: readonly string[]): Promise<void> => {
    assert.match(read(notice), /^etcd, [^]*^raft, [^]*^bbolt, [^]*^Go, [^]*^Kubernetes, /m);
    await checkSbom(read(sbom), others);
    // The next package must bring its own.
    for (const path of [notice, sbom]) rmSync(join(folder, path));
  };
  const native = ["pkg:npm/@koromix/koffi-linux-x64@", "pkg:npm/@node-rs/bcrypt-linux-x64-gnu@"];
  const executable = [
    ...native,
    `pkg:generic/node@${host(NODE, "-p", "process.versions.node").trim()}`,
  ];
  const installed = ["usr/share/doc/walnut/NOTICE", "usr/share/walnut/sbom.cdx.json"] as const;

  host("tar", "-xzf", PACKAGES.npm, "-C", folder);
  await check("package/NOTICE", "package/dist/package/sbom.cdx.json", native);
  host(
    "tar",
    "-xzf",
    PACKAGES.packedExecutable,
    "-C",
    folder,
    "--occurrence",
    "NOTICE",
    "sbom.cdx.json",
  );
  await check("NOTICE", "sbom.cdx.json", executable);
  host("dpkg-deb", "--extract", PACKAGES.debian, folder);
  await check(...installed, executable);
  const [{ Layers }] = JSON.parse(host("tar", "-xOf", PACKAGES.image, "manifest.json")) as [
    { Layers: string[] },
  ];
  for (const layer of Layers) host("tar", "-xf", join(PACKAGES.imageFolder, layer), "-C", folder);
  const system = readdirSync(join(folder, "var/lib/dpkg/status.d")).map(
    (name) => `pkg:deb/debian/${name}@`,
  );
  await check(...installed, [...executable, ...system]);
});

test("the packed executable and the Debian package have the alerts and the dashboard", () => {
  const lists = [
    host("tar", "-tzf", PACKAGES.packedExecutable),
    host("dpkg-deb", "--contents", PACKAGES.debian),
  ];
  for (const list of lists) {
    assert.match(list, /monitoring\/alerts\.yaml\n.*monitoring\/dashboard\.json\n/);
  }
});

test("the npm package and the Debian package have the manual, without a broken link", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-manual-"));
  t.after(() => rmSync(folder, { recursive: true }));
  host("tar", "-xzf", PACKAGES.npm, "-C", folder);
  host("dpkg-deb", "--extract", PACKAGES.debian, folder);
  for (const root of ["package", "usr/share/doc/walnut"].map((path) => join(folder, path))) {
    const pages = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((path) =>
      path.endsWith(".md"),
    );
    assert.ok(pages.includes("docs/internals/raft.md"), root);
    // No package has the source. This page says so, and `test/manual/links.test.ts` follows its links
    // in the checkout.
    const intoSource = "docs/start/watch-the-log.md: ../../src/";
    assert.deepEqual(
      brokenLinks(root, pages).filter((link) => !link.startsWith(intoSource)),
      [],
    );
  }
});

test("every command for files has a case here", () => {
  const commands = allCommands().flatMap(([path, command]) => (isOwn(command) ? [path] : []));
  const tested = [...ON_FILES.map(([command]) => command), ...OTHERS];
  const missing = commands.filter(
    (name) => !tested.some((each) => `${each} `.startsWith(`${name} `)),
  );
  assert.deepEqual(missing, []);
});

test("the executable on a machine without Node", async (t) => {
  const root = bareMachine();
  const walnut = async (command: string): Promise<string> =>
    root.run([WALNUT, ...command.split(" ")], AS_USER);
  const etcdctl = (...args: string[]): string =>
    host(reference().etcdctl, "--command-timeout=60s", ...args);
  /** The flags of a member whose second thread soon logs a rehearsal. */
  const backingUp = (name: string): string[] => {
    mkdirSync(root.path(`/data/${name}`));
    chmodSync(root.path(`/data/${name}`), 0o777);
    return [
      `--data-dir=${name}.etcd`,
      `--backup-url=file:///data/${name}`,
      "--backup-recipient=none",
      "--backup-rehearsal-interval=1s",
    ];
  };
  const debugging = { ...AS_USER, env: { NODE_DEBUG: "walnut" } };
  const server = root.start([WALNUT], debugging);
  t.after(async () => server.stop("SIGKILL"));
  await server.prints(READY);

  await t.test(
    "the server serves etcdctl and walnut, and logs positions in the source",
    async () => {
      etcdctl("put", "greeting", "hello");
      assert.equal(await walnut("get greeting"), "greeting\nhello\n");
      etcdctl("put", "greeting", "goodbye");
      assert.match(server.stderr, /"caller":"serve\/run\.ts:\d+"/);
    },
  );

  await t.test("V8 accepts the compiled code, of the server and of commands", async () => {
    const command = root.start([WALNUT, "version"], debugging);
    await command.ended;
    for (const { stderr } of [server, command]) {
      assert.match(stderr, /compiled code of main\.cjs: accepted/);
      assert.doesNotMatch(stderr, /compiled code of .*: rejected/);
    }
  });

  await t.test(
    "the directory is locked, native code hashes passwords, and no temporary file is left",
    async () => {
      const urls = [
        "--listen-client-urls=http://127.0.0.1:1379",
        "--advertise-client-urls=http://127.0.0.1:1379",
      ];
      const second = root.start(
        [WALNUT, ...urls, "--listen-peer-urls=http://127.0.0.1:1380"],
        AS_USER,
      );
      assert.equal((await second.ended).code, 1);
      assert.match(second.stderr, /DATA_DIR_LOCKED/);
      etcdctl("user", "add", "ann:secret");
      assert.match(readFileSync(`/proc/${server.pid}/maps`, "utf8"), /bcrypt-[\d.]+\.node/);
      assert.deepEqual(readdirSync(root.path("/tmp")), []);
    },
  );

  await t.test("import", async () => {
    assert.match(
      await walnut("export http://127.0.0.1:2379 --format=yaml-map"),
      /^greeting: goodbye$/m,
    );
    assert.match(
      await walnut("import http://127.0.0.1:2379 --dest-prefix=a/ --dry-run"),
      /^create +a\/greeting/m,
    );
  });
  await t.test("top", async () => assert.match(await walnut("top --seconds=60"), /^greeting /m));

  await t.test("archive run", async () => {
    await walnut("snapshot save backup.db");
    mkdirSync(root.path("/data/archive"));
    chmodSync(root.path("/data/archive"), 0o777);
    const archiver = root.start(
      [
        WALNUT,
        "archive",
        "run",
        "default.etcd",
        "--to=file:///data/archive",
        "--backup-recipient=none",
      ],
      AS_USER,
    );
    await archiver.until(() => existsSync(root.path("/data/archive/timelines/000001.json")));
    assert.equal((await archiver.stop()).code, 0, archiver.describe());
  });

  // A pipe needs the library, which keeps its mode (docs/decisions/tricks.md#standard-streams).
  await t.test("a brief command whose output is no pipe writes no library", async () => {
    root.addProgram("/bin/sh");
    const changedAt = (): bigint => statSync(root.path("/tmp"), { bigint: true }).mtimeNs;
    const before = changedAt();
    for (const command of ["version", "--help", "--endpoints=127.0.0.1:2379 get greeting"]) {
      await root.run(
        ["/bin/sh", "-c", `exec ${WALNUT} ${command} </dev/null >/dev/null 2>&1`],
        AS_USER,
      );
    }
    assert.equal(changedAt(), before);
  });

  await t.test("SIGTERM stops the server", async () => {
    assert.equal((await server.stop()).signal, "SIGTERM");
    assert.match(server.stderr, /closed etcd server/);
  });

  await t.test("open serves its page", async () => {
    const open = root.start([WALNUT, "open", "default.etcd"], AS_USER);
    await open.prints("Open this address");
    const [url] = open.stdout.split("\n");
    for (const [file, content] of [
      ["", /<html/],
      ["page.js", /addEventListener/],
      ["style.css", /color/],
    ] as const) {
      assert.match(await (await fetch(new URL(file, url))).text(), content);
    }
    assert.equal((await open.stop()).code, 0);
  });

  for (const [command, output] of ON_FILES) {
    await t.test(command, async () => assert.match(await walnut(command), output));
  }

  await t.test("db salvage", async () => {
    // Both meta pages.
    root.write("/data/damaged.db", readFileSync(root.path("/data/backup.db")).fill(0, 0, 2 * 4096));
    assert.match(
      await walnut("db salvage damaged.db -o salvaged.db --accept-loss"),
      /^Wrote salvaged\.db/m,
    );
    assert.match(await walnut("export salvaged.db"), /greeting/);
  });

  await t.test("archive fetch", async () => {
    root.addProgram("/usr/bin/install");
    cpSync(COPIED_ARCHIVE, root.path("/data/remote"), { recursive: true });
    await root.run(
      [WALNUT, "archive", "fetch", "fetched", "--restore-command", "install /data/remote/%f %p"],
      AS_USER,
    );
    assert.match(await walnut("archive verify fetched"), /snapshot/);
  });

  await t.test("autopilot restore", async () => {
    const flags = ["--data-dir=waiting.etcd", "--autopilot", "--initial-cluster-state=existing"];
    const member = root.start(
      [WALNUT, ...flags, "--initial-cluster=default=http://localhost:2380"],
      AS_USER,
    );
    try {
      await member.prints("walnut autopilot restore");
      await walnut("autopilot restore waiting.etcd backup.db");
      await member.prints(READY);
      assert.equal(await walnut("get greeting"), "greeting\ngoodbye\n");
    } finally {
      await member.stop();
    }
  });

  await t.test(
    "a member's thread uploads a backup and rehearses its restore; archive hand-over",
    async () => {
      const member = root.start([WALNUT, ...backingUp("bucket")], AS_USER);
      await member.prints('"outcome":"restored"');
      await member.stop();
      assert.match(
        await walnut("archive hand-over file:///data/bucket --cluster-id=c1"),
        /^Timeline 1 .* has ended/,
      );
    },
  );

  await t.test(
    "the variables of a Node application have no effect, and nothing opens a debugger",
    async () => {
      root.write("/data/openssl.cnf", "not for this OpenSSL");
      const NODE_OPTIONS = "--inspect --require ./tracing.js --of-another-node";
      const env = { NODE_OPTIONS, OPENSSL_CONF: "/data/openssl.cnf" };
      const member = root.start([WALNUT, ...backingUp("variables")], { ...AS_USER, env });
      await member.prints('"outcome":"restored"');
      // This thread would open it, also before Walnut has a listener for the signal.
      const threads = readdirSync(`/proc/${member.pid}/task`).map((id) =>
        readFileSync(`/proc/${member.pid}/task/${id}/comm`, "utf8"),
      );
      assert.ok(
        threads.includes("node-V8Worker\n") && !threads.includes("SignalInspector\n"),
        threads.join(""),
      );
      process.kill(member.pid, "SIGUSR1");
      const child = await root.run(
        [WALNUT, "lock", "a", "--", "/bin/sh", "-c", 'echo "$NODE_OPTIONS"'],
        {
          ...AS_USER,
          env,
        },
      );
      assert.equal(child, `${NODE_OPTIONS}\n`, "a program that Walnut starts still gets them");
      assert.equal((await member.stop()).signal, "SIGTERM");
      assert.doesNotMatch(member.stderr, /Debugger/);
    },
  );

  await t.test(
    "the process has the name under which it was started, and shows its arguments",
    async () => {
      symlinkSync(WALNUT, root.path("/data/etcd"));
      const member = root.start(["/data/etcd", "--data-dir=named.etcd"], AS_USER);
      await member.prints(READY);
      const shown = ["comm", "cmdline"].map((file) =>
        readFileSync(`/proc/${member.pid}/${file}`, "utf8"),
      );
      await member.stop();
      assert.deepEqual(shown, ["etcd\n", "/data/etcd\0--data-dir=named.etcd\0"]);
    },
  );

  await t.test(
    "a member and a command ignore SIGHUP if their parent does, and end by it otherwise",
    async () => {
      const ignoring = ["/bin/sh", "-c", 'trap "" HUP; exec "$@"', "sh"];
      root.addProgram("/usr/bin/nohup");
      const kept = root.start([...ignoring, WALNUT], AS_USER);
      await kept.prints(READY);
      process.kill(kept.pid, "SIGHUP");
      const job = ["lock", "hangup", "--", "/bin/sh", "-c", "kill -HUP $PPID $$; echo alive"];
      assert.equal(await root.run([...ignoring, WALNUT, ...job], AS_USER), "alive\n");
      assert.equal((await kept.stop()).signal, "SIGTERM");

      const ended = root.start([WALNUT], AS_USER);
      await ended.prints(READY);
      assert.equal((await ended.stop("SIGHUP")).signal, "SIGHUP");
    },
  );

  await t.test("a command ends by SIGINT although its parent ignores SIGQUIT", async () => {
    const member = root.start([WALNUT], AS_USER);
    await member.prints(READY);
    const watch = [
      "watch",
      "greeting",
      "--rev=1",
      "--",
      "/bin/sh",
      "-c",
      "kill -INT $PPID; exit 1",
    ];
    const { signal } = await root.start(
      ["/bin/sh", "-c", 'trap "" QUIT; exec "$@"', "sh", WALNUT, ...watch],
      AS_USER,
    ).ended;
    await member.stop();
    assert.equal(signal, "SIGINT");
  });

  await t.test(
    "without its native library, a command assumes nohup only if the shell names it",
    async () => {
      const member = root.start([WALNUT], AS_USER);
      await member.prints(READY);
      const readOnly = new Root(); // this user can write to none of its folders
      readOnly.addProgram(PACKAGES.executable, WALNUT);
      readOnly.addProgram("/usr/bin/printenv");
      readOnly.mountSystem();
      const start = (args: string[], env = {}): Program =>
        readOnly.start([WALNUT, ...args], { ...AS_USER, cwd: "/", env });
      try {
        const withoutShell = start(["lock", "a", "--", "printenv", "my.var"], { "my.var": "kept" });
        assert.deepEqual(
          [(await withoutShell.ended).code, withoutShell.stdout],
          [0, "kept\n"],
          withoutShell.describe(),
        );
        readOnly.addProgram("/bin/sh");
        assert.equal((await start(["lock", "a", "--", "missing"]).ended).code, 1);
        const watch = [
          "watch",
          "greeting",
          "--rev=1",
          "--",
          "/bin/sh",
          "-c",
          "kill -HUP $PPID; exit 1",
        ];
        assert.deepEqual(await start(watch).ended, { code: null, signal: "SIGHUP" });
        assert.deepEqual(await start(watch, { _: "/usr/bin/nohup" }).ended, {
          code: 1,
          signal: null,
        });
      } finally {
        await member.stop();
      }
    },
  );

  await t.test("under a small limit of threads it serves, or names the limit", async () => {
    root.addProgram("/usr/bin/prlimit");
    const under = (limit: number, ...args: string[]): Program =>
      root.start(["prlimit", `--nproc=${limit}`, WALNUT, ...args], AS_USER);
    const member = under(8, ...backingUp("threads"));
    await member.prints('"outcome":"restored"');
    await member.stop();
    assert.match(member.stderr, /"limit":"LimitNPROC=8 .*raise the limit to 20/);
    assert.equal((await under(7, "db", "check", "threads.etcd").ended).code, 0);
    for (const args of [[], ["db", "check", "threads.etcd"]]) {
      const refused = under(6, ...args);
      assert.equal((await refused.ended).code, 1);
      assert.match(refused.stderr, /THREAD_LIMIT: .*LimitNPROC=6/);
    }
  });

  await t.test(
    "where /tmp forbids programs, native code is loaded through the data directory",
    async () => {
      host("mount", "-t", "tmpfs", "-o", "noexec", "tmpfs", root.path("/tmp"));
      const member = root.start(
        [WALNUT, ...backingUp("noexec"), "--data-dir=/data/new/noexec.etcd"],
        {
          ...AS_USER,
          cwd: "/",
        },
      );
      await member.prints('"outcome":"restored"');
      await member.stop();
      assert.deepEqual(
        readdirSync(root.path("/data")).filter((name) => name.startsWith("walnut-")),
        [],
      );
      assert.match(await walnut("db check restored.etcd"), /: consistent$/m);
    },
  );

  await t.test(
    "a folder in which others could replace the library is used only as TMPDIR",
    async () => {
      chmodSync(root.path("/data"), 0o777);
      const refused = root.start([WALNUT], AS_USER);
      assert.equal((await refused.ended).code, 1);
      assert.match(refused.stderr, /set TMPDIR to a directory/);
      const restored = root.start([WALNUT, "--data-dir=restored.etcd"], {
        ...AS_USER,
        env: { TMPDIR: "/data" },
      });
      await restored.prints(READY);
      assert.equal(etcdctl("get", "greeting"), "greeting\ngoodbye\n");
      await restored.stop();
    },
  );

  assert.deepEqual(readdirSync(root.path("/alone")), ["walnut"]);
});
