import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { cleanEnvironment, type Environment } from "./environment/environment.ts";
import { parseArguments } from "./server/arguments.ts";
import { parseConfigFile } from "./server/file/config-file.ts";
import { meaningOfKey } from "./server/file/config-keys.ts";
import { defaultClientUrl } from "./server/file/default-client-url.ts";
import { SERVER_FLAGS } from "./server/flag-table.ts";
import { flagDescription, type FlagName } from "./server/flags.ts";
import { gatherFlags } from "./gather-flags.ts";
import { rejectMisnamedDirectories } from "./server/mistakes/misnamed-directories.ts";
import { settingsOf } from "./server/settings/settings.ts";

/** Makes a new directory with these files the working directory. */
function workIn(t: TestContext, files: Readonly<Record<string, string>>): string {
  const [before, directory] = [process.cwd(), mkdtempSync(join(tmpdir(), "walnut-flags-"))];
  t.after(() => {
    process.chdir(before);
    rmSync(directory, { recursive: true });
  });
  process.chdir(directory);
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  return process.cwd();
}

async function gathered(
  args: readonly string[],
  environment: Environment = {},
): Promise<Record<string, unknown>> {
  const { given, warnings } = await gatherFlags(parseArguments(args).given, environment);
  return {
    ...Object.fromEntries(given),
    ...(warnings.length === 0 ? {} : { warned: warnings.map(({ fields }) => fields) }),
  };
}

test("Walnut's own flags and their variables apply beside a configuration file, unless it sets them", async (t) => {
  workIn(t, { empty: "", versioned: "emulate: 3.7\n" });
  const own = {
    emulate: "3.5",
    "lease-revoke-rate": "7",
    "client-cert-allowed-cn": "a",
    "discovery-server-name": "b",
  };
  const flags = Object.entries(own).map(([name, value]) => `--${name}=${value}`);
  assert.deepEqual(await gathered(["--config-file=empty", ...flags]), {
    ...own,
    warned: [
      { name: "discovery-server-name", value: "b", reason: "it needs --discovery-endpoints" },
    ],
  });
  assert.deepEqual(await gathered([], { ETCD_CONFIG_FILE: "empty", ETCD_EMULATE: "3.5" }), {
    emulate: "3.5",
  });
  assert.deepEqual(await gathered(["--config-file=versioned", "--emulate=3.5"]), {
    emulate: "3.7",
    warned: [{ path: "versioned", flags: "--emulate" }],
  });
});

test("every time in a configuration file may have a unit", () => {
  const valueOf = (key: string, text: string): string[] => [
    ...parseConfigFile(`${key}: ${text}`, "f").given.values(),
  ];
  const keys = (Object.keys(SERVER_FLAGS) as FlagName[]).filter(
    (name) => meaningOfKey(name).kind === "flag",
  );
  const durations = keys.filter((name) => flagDescription(name).kind === "duration");
  assert.ok(durations.includes("grpc-keepalive-interval"));
  for (const key of durations) {
    assert.deepEqual([valueOf(key, "1m30s"), valueOf(key, "5000")], [["1m30s"], ["5000ns"]], key);
  }
  assert.deepEqual(valueOf("discovery-config", "{ client: { dial-timeout: 5s } }"), ["5s"]);
  assert.deepEqual(
    [valueOf("election-timeout", "1.5s"), valueOf("election-timeout", "1500")],
    [["1500"], ["1500"]],
  );
  assert.deepEqual(valueOf("auth-token-ttl", "5m"), ["300"]);
  assert.throws(
    () => valueOf("auth-token-ttl", "1500ms"),
    /auth-token-ttl in f is "1500ms": it must be a whole number of s/,
  );
});

test("carriage returns are removed from variables and from the server's flags", async () => {
  const environment = {
    ETCD_NAME: "m1\r",
    ETCD_INITIAL_CLUSTER: "m1\r=http://h\r:1\r",
    ETCD_MAX_WALS: "3\r",
  };
  assert.deepEqual(await gathered(["--data-dir", "d\r"], environment), {
    name: "m1",
    "initial-cluster": "m1=http://h:1",
    "max-wals": "3",
    "data-dir": "d",
  });
  assert.deepEqual(
    cleanEnvironment({ ETCDCTL_USER: "u\r", "\ufeffWALNUT_EMULATE": "3.5\r", OTHER: "x\r" }),
    {
      ETCDCTL_USER: "u",
      WALNUT_EMULATE: "3.5",
      OTHER: "x\r",
    },
  );
});

test("variables from a file with a byte-order mark, or whose lines end with CR alone, are rejected", async () => {
  await assert.rejects(
    gathered([], { "\ufeffETCD_DATA_DIR": "d" }),
    /ETCD_DATA_DIR follows a byte-order mark/,
  );
  await assert.rejects(
    gathered([], { ETCD_NAME: "m1\rETCD_DATA_DIR=d\r" }),
    /ETCD_NAME contains the line of ETCD_DATA_DIR/,
  );
});

test("a member does not start empty beside the directory that a carriage return has selected before", (t) => {
  const directories = [
    "old\r",
    "m1\r.etcd",
    "above\r/m2\r",
    "both",
    "both\r",
    "slash/\r",
    "\ufeffmarked",
    "linked\r",
  ];
  const files = [
    ...directories.map((dir) => `${dir}/member/snap/db`),
    "log\r/0.wal",
    "empty\r/other",
  ];
  workIn(t, Object.fromEntries(files.map((path) => [path, ""])));
  const start = (...args: string[]): void =>
    rejectMisnamedDirectories(settingsOf(parseArguments(args).given).member);
  for (const dataDir of ["new\r", "empty\r"]) start(`--data-dir=${dataDir}`);
  for (const dataDir of ["old", "old\r"]) {
    assert.throws(
      () => start(`--data-dir=${dataDir}`),
      /\/old\\r", which has a member's data: rename it to .*\/old$/,
    );
  }
  assert.throws(() => start("--name=m1\r"), /m1\\r\.etcd", which/);
  assert.throws(() => start("--data-dir=above/m2"), /above\\r\/m2\\r", which/);
  assert.throws(() => start("--data-dir=both"), /move away the one that you do not need/);
  assert.throws(() => start("--data-dir=new", "--wal-dir=log"), /--wal-dir .*log\\r", which/);
  assert.throws(
    () => start("--data-dir=slash/\r"),
    /slash\/\\r", which .*: move its contents into .*\/slash$/,
  );
  assert.throws(() => start("--data-dir=marked"), /marked", which/);
  symlinkSync("linked\r", "linked");
  start("--data-dir=linked");
  mkdirSync("\r");
  writeFileSync("\r/0.wal", "");
  assert.throws(
    () => start("--data-dir=new", "--wal-dir=\r"),
    /rename it to .*\/new\/member\/wal$/,
  );
});

test("a configuration file may leave out advertise-client-urls, and gets etcd's default with a warning", async (t) => {
  const listening = "listen-client-urls: http://127.0.0.1:1000\n";
  workIn(t, { "without.yml": listening, "empty.yml": `${listening}advertise-client-urls:\n` });
  for (const file of ["without.yml", "empty.yml"]) {
    const { given, warnings } = await gatherFlags(
      parseArguments(["--config-file", file]).given,
      {},
    );
    assert.deepEqual(settingsOf(given).member.advertiseClientUrls, ["http://localhost:2379"]);
    assert.match(warnings[0]!.message, /has no advertise-client-urls/);
  }
  const { given } = await gatherFlags(new Map(), {
    ETCD_LISTEN_CLIENT_URLS: "http://127.0.0.1:1000",
  });
  assert.throws(() => settingsOf(given), /--advertise-client-urls is required/);
  assert.deepEqual(
    ["10.0.0.1", undefined].map((host) => defaultClientUrl("http://0.0.0.0:1000", () => host)),
    ["http://10.0.0.1:1000", "http://localhost:2379"],
  );
});
