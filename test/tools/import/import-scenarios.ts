/**
 * `walnut import` against one kind of server: the same scenarios run with Walnut and with real
 * etcd.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import {
  type Client,
  CompactionRequest,
  DeleteRangeRequest,
  LeaseGrantRequest,
  RpcError,
  type TxnRequest,
} from "../../../src/client/exports.ts";
import { GrpcStatus } from "../../../src/net/grpc/status.ts";
import { makePlan } from "../../../src/tools/import/make-plan.ts";
import type { ImportPlan } from "../../../src/tools/import/plan.ts";
import { writePlan } from "../../../src/tools/import/write-plan.ts";
import { AuthAdmin, CHEAP_PASSWORDS } from "../../support/auth.ts";
import { type ServerBinary, walnut } from "../../support/binaries.ts";
import { type CommandOutput, CommandRunner } from "../../support/command-runner.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";
import { anyPairs } from "./import-pairs.ts";
import {
  bytes,
  type Contents,
  numbered,
  paste,
  runPrinted,
  Store,
  text,
  undoLines,
} from "./import-store.ts";

const RUNS = process.env["WALNUT_CASES"] === "all" ? 40 : 3;

export function describeImport(
  name: string,
  binary: () => ServerBinary,
  skip: string | false = false,
): void {
  void describe(`import into ${name}`, { skip }, () => {
    let servers: TestServers;
    let runner: CommandRunner;
    /** `small` takes 10 operations and 100,000 bytes in a transaction. */
    let [usual, small] = [] as unknown as [Store, Store];

    before(async () => {
      servers = new TestServers();
      runner = new CommandRunner(servers.folder);
      const start = async (...flags: string[]): Promise<Store> =>
        new Store(await servers.start(binary(), await servers.memberConfig(), { flags }));
      [usual, small] = await Promise.all([
        start(...CHEAP_PASSWORDS),
        start("--max-txn-ops=10", "--max-request-bytes=100000"),
      ]);
    });

    after(async () => {
      for (const store of [usual, small]) store.client.close();
      await runner.close();
      await servers.clear();
    });

    const command = (...args: string[]): Promise<CommandOutput> => runner.start(args).ended;
    const importInto = (store: Store, ...args: string[]): Promise<CommandOutput> =>
      command("import", ...args, `--endpoints=${store.url}`);
    const file = (path: string, content: string | Contents): string => {
      writeFileSync(
        join(servers.folder, path),
        typeof content === "string" ? content : JSON.stringify(content, null, 1),
      );
      return path;
    };

    /** @param beforeBatch runs before each batch of the source but the first */
    async function planOf(
      store: Store,
      contents: Contents,
      beforeBatch?: () => Promise<void>,
    ): Promise<ImportPlan> {
      async function* pairs(): AsyncGenerator<{ key: Buffer; value: Buffer; lease: bigint }[]> {
        for (const [nth, [key, value]] of Object.entries(contents).entries()) {
          if (nth > 0) await beforeBatch?.();
          yield [{ key: bytes(key), value: bytes(value), lease: 0n }];
        }
      }
      const options = {
        prune: bytes("/app/"),
        limits: { operations: 2, bytes: 1e6 },
        isDryRun: false,
      };
      return makePlan(
        { disk: nodePlatform().disk, directory: tmpdir() },
        store.client,
        { name: "", batches: pairs() },
        options,
      );
    }

    void it("shows its plan, writes only what differs in one transaction, and its undo takes that back", async () => {
      const old = {
        "/app/same": "1",
        "/app/limits": '{"a":1,"b":2}',
        "/app/old": "x",
        "/app/secrets/db": "hunter2",
        "/z": "",
      };
      await usual.reset(old);
      const { ID } = await usual.client.leaseGrant(LeaseGrantRequest.create({ TTL: 600 }));
      for (const key of ["/app/lock", "/app/leader"]) await usual.put(key, "held", ID);
      const yaml =
        "/app/same: 1\n/app/limits: {a: 1, b: 3}\n/app/new: 1.10\n/app/secrets/db: hunter3\n/y: 1\n";
      const args = [file("flags.yaml", yaml), "--prefix=/app/", "--prune"];
      const [start, revision] = [await usual.contents(), await usual.revision()];
      const { header } = await usual.client.memberList(false);
      const plan = [
        `Cluster ${header!.clusterId.toString(16)} at ${usual.url}`,
        "",
        "change  /app/limits  b: 2 → 3",
        "create  /app/new  1.10",
        "delete  /app/old  x",
        "change  /app/secrets/db  *** → ***",
        "",
        "Plan: 1 key to create, 2 to change, 1 to delete; 1 unchanged, 2 with a lease left out.",
        "It takes one transaction.",
      ].join("\n");
      const dry = await importInto(usual, ...args, "--dry-run");
      const stderr =
        "walnut: left out of flags.yaml, because of --prefix: 1 key, beginning with /y in line 5\n";
      const end =
        "Nothing was written, because of --dry-run.\nTo write exactly this plan, use --fingerprint=F\n";
      const stdout = dry.stdout.replace(/=[0-9a-f]{16}\n$/, "=F\n");
      assert.deepEqual({ ...dry, stdout }, { stdout: `${plan}\n${end}`, stderr, code: 0 });
      assert.equal(await usual.revision(), revision);

      const done = await importInto(usual, ...args);
      assert.ok(
        done.stdout.startsWith(`${plan}\nWrote 4 keys in revision ${revision + 1}.`),
        done.stdout + done.stderr,
      );
      const { "/app/old": _, ...kept } = start;
      const changed = {
        "/app/limits": '{"a":1,"b":3}',
        "/app/new": "1.10",
        "/app/secrets/db": "hunter3",
      };
      assert.deepEqual(await usual.contents(), { ...kept, ...changed });
      assert.match((await importInto(usual, ...args)).stdout, /^Nothing to write: 4 unchanged/m);
      assert.equal(await usual.revision(), revision + 1);
      await paste(undoLines(done));
      assert.deepEqual(await usual.contents(), start);
    });

    void it("never calls a cluster equal to a file that it has not compared", async () => {
      await usual.reset();
      const { ID } = await usual.client.leaseGrant(LeaseGrantRequest.create({ TTL: 600 }));
      await usual.put("/app/mode", "safe", ID);
      const path = file("mode.yaml", "/app/mode: safe\n");
      const leased = await command("diff", path, usual.url);
      assert.match(
        leased.stdout,
        /only in a +\/app\/mode\n +safe\n +the other side has this key only with a lease/,
      );
      const mistyped = await command("diff", path, usual.url, "--prefix=/ap/p");
      assert.match(mistyped.stderr, /nothing was compared/);
      const nothing = await importInto(usual, path, "--prefix=/ap/p");
      assert.deepEqual([leased.code, mistyped.code, nothing.code], [1, 2, 1]);
    });

    void it("shows a final line feed in its plan, but no password of a URL, no moved secret and no private key", async () => {
      await usual.reset({ "/b/on": "true", "/b/db": "postgres://shop:hunter2@db/x" });
      const path = file("moved.json", { "/secrets/on": "true\n", "/secrets/token": "hunter4" });
      assert.doesNotMatch(
        (await importInto(usual, path, "--prefix=/secrets/", "--dest-prefix=/b/", "--dry-run"))
          .stdout,
        /hunter/,
      );
      const plain = file("plain.json", {
        "/b/on": "true\n",
        "/b/db": "postgres://shop:hunter3@db/x",
      });
      const { stdout } = await importInto(usual, plain, "--dry-run");
      assert.match(stdout, /shop:\*\*\*@db\/x\nchange {2}\/b\/on {2}true → "true\\n"/);
      assert.doesNotMatch(stdout, /hunter/);
      await usual.put("/b/api", '{"url":"http://api:8080","limit":5,"owner":"ops@example.com"}');
      const nested = file(
        "nested.yaml",
        '/b/api: { url: "http://api:8080", limit: 5000, owner: ops@example.com }',
      );
      assert.match(
        (await importInto(usual, nested, "--dry-run")).stdout,
        /^change {2}\/b\/api {2}limit: 5 → 5000$/m,
      );
      // An unset variable must not turn --dry-run into the prefix of a real import.
      assert.match(
        (await importInto(usual, nested, "--dest-prefix", "--dry-run")).stderr,
        /--dest-prefix has no value/,
      );
      mkdirSync(join(servers.folder, "repo/shop"), { recursive: true });
      for (const name of ["ca.pem", "cert.pem", "key.pem"]) file(`repo/shop/${name}`, "hunter5");
      const refused = await importInto(usual, "repo", "--dry-run");
      assert.deepEqual([refused.stdout, /has the private keys/.test(refused.stderr)], ["", true]);
    });

    void it("does not take a cluster after a file for a source", async () => {
      const { code, stderr } = await importInto(usual, file("one.yaml", "mode: dark\n"), usual.url);
      assert.deepEqual([code, /name it with --endpoints/.test(stderr)], [1, true]);
    });

    void it("makes one plan of thousands of files", async () => {
      const files = Array.from({ length: 3_000 }, (_, n) => file(`t${n}.yaml`, `/t/${n}: basic`));
      const { stdout, stderr } = await importInto(usual, ...files, "--dry-run");
      assert.match(stdout, /^Plan: 3,?000 keys to create/m, stderr);
    });

    void it("names a source that does not exist", async () => {
      for (const word of ["absent", "absent=/app/secrets/"]) {
        assert.match(
          (await importInto(usual, word)).stderr,
          /KEY_FILE_INVALID: absent: no such file or directory/,
        );
      }
    });

    void it("tells how to unpack a compressed source", async () => {
      writeFileSync(join(servers.folder, "backup.gz"), gzipSync("mode: dark"));
      assert.match((await importInto(usual, "backup.gz")).stderr, /unpack it first, with `gunzip`/);
    });

    void it("knows a source by its content, not by its name", async () => {
      await usual.reset();
      for (const folder of ["redis", "services/member", "packages/snap"]) {
        mkdirSync(join(servers.folder, folder), { recursive: true });
      }
      const keys = {
        "redis/db": "0",
        "redis/archive.json": "{}",
        "services/member/port": "1",
        "packages/snap/db": "x",
      };
      for (const [path, content] of Object.entries(keys)) file(path, content);
      for (const folder of ["redis", "services", "packages"]) {
        await importInto(usual, folder, `--dest-prefix=${folder}/`);
      }
      await importInto(usual, file("flags.yaml.rendered", "mode: dark\n"));
      assert.deepEqual(await usual.contents(), { ...keys, mode: "dark" });
      const { code, stderr } = await importInto(usual, file("shop.env", "MODE=dark\n"));
      assert.deepEqual([code, /YAML or JSON map/.test(stderr)], [1, true]);

      await command("snapshot", "save", "snapshot.json", `--endpoints=${usual.url}`);
      assert.match(
        (await importInto(usual, "snapshot.json")).stdout,
        /Nothing to write: 5 unchanged/,
      );
    });

    void it("neither prunes nor compares the key of a hidden file", async () => {
      const kept = { "/web/.htpasswd": "ann", "/web/.well-known/acme": "1" };
      await usual.reset({ ...kept, "/web/.gone": "1" });
      mkdirSync(join(servers.folder, "web/.well-known"), { recursive: true });
      for (const name of ["mode", ".htpasswd", ".well-known/acme"]) file(`web/${name}`, "new");
      assert.equal((await importInto(usual, "web", "--dest-prefix=/web/", "--prune")).code, 0);
      assert.deepEqual(await usual.contents(), { ...kept, "/web/mode": "new" });
      assert.equal((await command("diff", "web", usual.url, "--dest-prefix=/web/")).code, 0);
      assert.equal(
        (await command("diff", usual.url, "web", "--prefix=/web/", "--dest-prefix=")).code,
        0,
      );
    });

    void it("refuses a faulty source with its line, before the first write", async () => {
      await small.reset({ "/app/x": "1" });
      const revision = await small.revision();
      const line = (key: string, value = ""): string => `${JSON.stringify({ key, value })}\n`;
      const good = Object.keys(numbered(50, ""))
        .map((key) => line(key))
        .join("");
      for (const [content, flags, error] of [
        [
          good + line("/app/0003"),
          [],
          /k\.jsonl, line 51: the key "\/app\/0003" is also in an earlier line/,
        ],
        [`${good}{`, [], /line 51: expected one whole JSON object/],
        [
          good + line("/b", "x".repeat(1_600_000)),
          ["--dry-run"],
          /line 51: the value of "\/b" has 1600000 bytes/,
        ],
        [
          good + line("/b", "x".repeat(100_001)),
          [],
          /line 51: the value of "\/b" .* larger than the server accepts/,
        ],
        [line("/b"), ["--prefix=/app/", "--prune"], /has no keys for "\/app\/"/],
        [good, ["--prune"], /--prune needs a --prefix/],
      ] as const) {
        const { code, stdout, stderr } = await importInto(
          small,
          file("k.jsonl", content),
          ...flags,
        );
        assert.match(stderr, error);
        assert.deepEqual([code, stdout, await small.revision()], [1, "", revision]);
      }
    });

    void it("fits its transactions to the server's limits, and the plan counts them", async () => {
      for (const [contents, transactions] of [
        [numbered(10, "1"), 1],
        [numbered(31, "1"), 4],
        [numbered(3, "x".repeat(60_000)), 3],
      ] as const) {
        await small.reset();
        const revision = await small.revision();
        const { stdout, stderr } = await importInto(small, file("k.json", contents), "--json");
        assert.match(stdout, new RegExp(`"transactions":${transactions}}`), stderr);
        assert.deepEqual(
          [await small.contents(), await small.revision()],
          [contents, revision + transactions],
        );
      }
    });

    void it("reads a folder, standard input and another cluster, and moves their keys; diff compares the values", async () => {
      await Promise.all([usual.reset(), small.reset({ "/prod/a": '{"x":1}', "/prod/c": "3" })]);
      mkdirSync(join(servers.folder, "tree/b"), { recursive: true });
      file("tree/b/c", "2");
      await importInto(usual, "tree", "--dest-prefix=/staging/");
      const [node, ...words] = [
        ...walnut().command,
        "import",
        "-",
        `--endpoints=${usual.server.address}`,
      ];
      await run(node, words, { input: "/staging/a: {x: 2}\n" });
      const moved = ["--prefix=/staging/", "--dest-prefix=/prod/"];
      const different = await command("diff", usual.url, small.url, ...moved);
      const lines = [
        "value      /prod/a  x: 2 → 1",
        "only in a  /prod/b/c  2",
        "only in b  /prod/c  3",
        "",
      ];
      assert.deepEqual(
        [different.code, ...different.stdout.split("\n").slice(3, 7)],
        [1, ...lines],
      );
      assert.equal((await importInto(small, usual.url, ...moved, "--prune")).code, 0);
      assert.deepEqual(await small.contents(), { "/prod/a": '{"x":2}', "/prod/b/c": "2" });
      assert.equal((await command("diff", "tree", small.url, "--dest-prefix=/prod/b/")).code, 1);

      // Equal values at other revisions are no difference between two clusters, running or saved.
      await importInto(usual, small.url);
      await importInto(small, usual.url);
      await command("snapshot", "save", "small.db", `--endpoints=${small.url}`);
      for (const other of [small.url, "small.db"]) {
        const { code, stdout, stderr } = await command("diff", usual.url, other);
        assert.deepEqual(
          [code, stdout.split("\n").slice(2)],
          [0, ["", "No key differs.", ""]],
          stderr,
        );
      }
    });

    void it("gives any keys and values back that export has written", async () => {
      const property = fc.property(anyPairs, async (pairs) => {
        const contents = Object.fromEntries(
          pairs.map(({ key, value }) => [text(key), text(value)]),
        );
        await usual.reset(contents);
        for (const [format, path] of [
          ["jsonl", "dump.jsonl"],
          ["yaml-map", "dump.yaml"],
        ] as const) {
          await small.reset();
          const { stdout } = await command(
            "export",
            usual.url,
            `--format=${format}`,
            "--raw",
            "--show-secrets",
          );
          const { stderr } = await importInto(small, file(path, stdout));
          assert.match(
            stderr,
            pairs.length === 0 ? /^walnut: dump\.\w+ has no keys\n$/ : /^walnut: Wrote /,
          );
          assert.deepEqual(await small.contents(), contents);
          assert.equal((await command("diff", path, small.url)).code, 0);
        }
      });
      await fc.assert(property, { numRuns: RUNS });
    });

    void it("overwrites nothing that another client writes after the plan, and converges after a kill", async () => {
      const source = numbered(120, "new", "/app/1");
      const start = { ...numbered(60, "old", "/app/1"), ...numbered(30, "pruned", "/app/2") };
      const keys = Object.keys({ ...source, ...start });
      const args = [
        join(servers.folder, file("race.json", source)),
        "--prefix=/app/",
        "--prune",
        "--max-txn-ops=3",
      ];
      const race = fc.record({
        writes: fc.uniqueArray(fc.tuple(fc.constantFrom(...keys), fc.boolean()), {
          selector: ([key]) => key,
          maxLength: 6,
        }),
        killedAfter: fc.option(fc.nat(50), { freq: 3 }),
      });
      const property = fc.property(race, async ({ writes, killedAfter }) => {
        await usual.reset(start);
        const revision = await usual.revision();
        const [node, ...words] = [
          ...walnut().command,
          "import",
          ...args,
          "--json",
          `--endpoints=${usual.url}`,
        ];
        const child = spawn(node, words, { stdio: ["ignore", "pipe", "pipe"] });
        const ended = once(child, "close");
        const output = { stdout: "", stderr: "" };
        for (const stream of ["stdout", "stderr"] as const) {
          child[stream].on("data", (data: Buffer) => {
            output[stream] += data.toString();
          });
        }
        // The plan is complete before its first line.
        await Promise.race([once(child.stdout, "data"), ended]);

        const written = new Map<string, string | undefined>();
        const write = async (): Promise<void> => {
          for (const [key, isPut] of writes) {
            if (isPut) await usual.put(key, "other");
            else if (
              (await usual.client.deleteRange(DeleteRangeRequest.create({ key: bytes(key) })))
                .deleted === 0
            ) {
              continue;
            }
            written.set(key, isPut ? "other" : undefined);
          }
        };
        const kill = async (steps: number): Promise<void> => {
          while (child.exitCode === null && (await usual.revision()) < revision + steps);
          child.kill("SIGKILL");
        };
        await Promise.all([write(), killedAfter === null ? undefined : kill(killedAfter), ended]);
        // A last transaction of the killed command is applied before this.
        await usual.put("/fence", "");
        const now = await usual.contents();
        for (const [key, value] of written) assert.equal(now[key], value, key);

        if (killedAfter === null) {
          const hasConflict = /IMPORT_CONFLICT: somebody has changed "\/app\//.test(output.stderr);
          assert.equal(child.exitCode, hasConflict ? 1 : 0, output.stderr);
          const { undo } = JSON.parse(output.stdout.trim().split("\n").at(-1)!) as {
            undo: string[];
          };
          // `undo` fails if it skips a key that the other client has written after the import.
          for (const command of undo) {
            const { code, stdout, stderr } = await runPrinted([command]);
            assert.equal(code, /^skipped /m.test(stdout) ? 1 : 0, stdout + stderr);
          }
          const undone = await usual.contents();
          const isOthers = (key: string): boolean => written.has(key);
          for (const key of keys) {
            assert.equal(undone[key], isOthers(key) ? written.get(key) : start[key], key);
          }
        }
        assert.equal((await importInto(usual, ...args)).code, 0);
        assert.deepEqual(await usual.contents(), { ...source, "/fence": "" });
      });
      const examples = [
        [
          {
            writes: [
              [keys[0]!, true],
              [keys.at(-1)!, true],
            ],
            killedAfter: null,
          },
        ],
      ] satisfies [{ writes: [string, boolean][]; killedAfter: null }][];
      await fc.assert(property, { numRuns: RUNS + 1, examples });
    });

    void it("writes nothing more after a key has changed, and names it; a compaction does not end the plan", async () => {
      await usual.reset(numbered(300, "old"));
      const compact = async (): Promise<void> => {
        await usual.client.compact(
          CompactionRequest.create({ revision: await usual.put("/other", "") }),
        );
      };
      const plan = await planOf(usual, numbered(6, "new"), compact);
      assert.deepEqual(plan.counts, {
        create: 0,
        change: 6,
        delete: 294,
        equal: 0,
        leased: 0,
        ignored: 0,
      });
      const revision = await usual.put("/app/0003", "other");
      await assert.rejects(
        writePlan(usual.client, plan, { onWritten: () => undefined }),
        new RegExp(
          `IMPORT_CONFLICT: somebody has changed "/app/0003": it was written at revision ${revision}`,
        ),
      );
      const expected = {
        ...numbered(300, "old"),
        ...numbered(2, "new"),
        "/app/0003": "other",
        "/other": "",
      };
      assert.deepEqual(await usual.contents(), expected);
      await plan.close();
    });

    for (const loss of ["request", "answer"] as const) {
      void it(`finds its own revisions when each ${loss} of a write is lost once`, async () => {
        await usual.reset(numbered(4, "old"));
        const plan = await planOf(usual, numbered(2, "new"));
        const [made, reported]: [number[], number[]] = [[], []];
        let writes = 0;
        const txn: Client["txn"] = async (request: TxnRequest) => {
          const isLost = request.compare.length > 0 && writes++ % 2 === 0;
          const response =
            isLost && loss === "request" ? undefined : await usual.client.txn(request);
          if (request.compare.length > 0 && response?.succeeded === true) {
            made.push(response.header!.revision);
          }
          if (!isLost) return response!;
          for (const value of ["1", "2", "3"]) await usual.put("/other", value);
          throw new RpcError(GrpcStatus.unavailable, "etcdserver: request timed out");
        };
        await writePlan({ txn }, plan, { onWritten: (revision) => reported.push(revision) });
        assert.deepEqual([reported, reported.length], [made, 2]);
        assert.deepEqual(await usual.contents(), { ...numbered(2, "new"), "/other": "3" });
        await plan.close();
      });
    }

    // Last, because it enables authentication.
    void it("needs only the permission for its keys, and so does its undo", async () => {
      await usual.reset({ "/app/0000": "old", "/app/gone": "old", "/private": "x" });
      const admin = new AuthAdmin(usual.server.client);
      await admin.addRole("app", "readwrite", "/app/", "/app0");
      await admin.addUser("app", "secret", ["app"]);
      await admin.enable("root");
      const user = "--user=app:secret";
      const denied = await importInto(usual, file("k.yaml", "/app/a: 1\n/private: 2\n"), user);
      assert.match(denied.stderr, /k\.yaml, line 2: this user has no permission for "\/private"/);
      const before = await command(
        "export",
        usual.url,
        "--prefix=/app/",
        "--format=json-map",
        user,
      );
      for (const flags of [[], ["--prefix=/app/", "--prune"]]) {
        const done = await importInto(usual, file("k.json", numbered(300, "new")), user, ...flags);
        assert.equal(done.code, 0, done.stderr);
        assert.doesNotMatch(done.stdout, /secret/);
        await paste(undoLines(done), { ETCDCTL_PASSWORD: "secret" });
        const { code, stdout } = await command(
          "diff",
          file("before.json", before.stdout),
          usual.url,
          "--prefix=/app/",
          user,
        );
        assert.equal(code, 0, stdout);
      }
    });
  });
}
