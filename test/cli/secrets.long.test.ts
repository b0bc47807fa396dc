/**
 * No command that reads a data directory shows a password, its hash, a session token or the value
 * of a Kubernetes Secret, unless it is asked to.
 */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { Walnut } from "../../src/embedding/exports.ts";
import {
  storedCbor,
  storedObject,
} from "../../src/readers/kubernetes/test-support/stored-object.ts";
import { runInProcess } from "./command-lines.ts";
import { run } from "../support/tools.ts";
import { damagePageWith } from "../tools/doctor/damage-page.ts";
import { END_OF_COMMAND } from "./end-of-command.ts";
import { allCommands } from "../../src/main/dispatch/command-names.ts";
import { isOwn } from "../../src/cli/command/command.ts";

const PASSWORD = "correct-horse";
const SECRET_VALUES = ["battery-staple-1", "battery-staple-2", "battery-staple-3"] as const;
const KEY = "/registry/secrets/shop/login";
const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

const protobufSecret = (value: string): Uint8Array =>
  storedObject("v1", "Secret", [[1, [[1, "login"], [3, "shop"]]], [2, [[1, "password"], [2, value]]], [3, "Opaque"]]); // prettier-ignore
const jsonSecret = (value: string): Uint8Array =>
  utf8(
    JSON.stringify({
      apiVersion: "v1",
      kind: "Secret",
      data: { password: Buffer.from(value).toString("base64") },
    }),
  );

const DEPLOYMENT = "/registry/deployments/shop/web";
const deployment = (replicas: number): Uint8Array =>
  storedObject("apps/v1", "Deployment", [[1, [[1, "web"], [17, [[1, "kubectl"], [2, "Update"]]]]], [2, [[1, replicas]]]]); // prettier-ignore

/** Credentials in the other forms that objects have, by their keys. */
const OTHER = "battery-staple-4";
const database = (note: string): object => ({
  apiVersion: "x.io/v1",
  kind: "Db",
  spec: { note, password: OTHER },
});
const OTHER_FORMS: Readonly<Record<string, Uint8Array>> = {
  "/registry/x.io/dbs/cbor": storedCbor(database("")),
  "/registry/x.io/dbs/not-printable": utf8(JSON.stringify(database("caf\ufffd\u007f"))),
  "/registry/x.io/dbs/cut-off": utf8(JSON.stringify(database("")).slice(0, -1)),
  "/registry/x.io/secrets/vault": utf8(
    JSON.stringify({ apiVersion: "x.io/v1", kind: "Vault", data: { a: OTHER } }),
  ),
  "/other/kind-at-the-end": utf8(
    JSON.stringify({ apiVersion: "v1", data: { a: OTHER.repeat(20) }, kind: "Secret" }),
  ),
  "/registry/configmaps/shop/db": storedObject("v1", "ConfigMap", [[2, [[1, "password"], [2, OTHER]]]]), // prettier-ignore
};

/**
 * A directory with users, a login and a Secret that was written, replaced in a transaction, and
 * deleted.
 */
async function writeSecrets(dataDir: string): Promise<void> {
  await using walnut = await Walnut.start({
    dataDir,
    unsafeNoFsync: true,
    auth: { bcryptCost: 4 },
  });
  const client = async (line: string): Promise<void> => {
    const args = [`--endpoints=${walnut.clientUrls[0]}`, ...line.split(" ")];
    const { code, stderr } = await runInProcess({ args });
    assert.equal(code, 0, `${line}: ${stderr}`);
  };
  const put = (value: Uint8Array, key = KEY): Parameters<typeof walnut.client.client.put>[0] => {
    return {
      key: utf8(key),
      value,
      lease: 0n,
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    };
  };
  await walnut.client.client.put(put(protobufSecret(SECRET_VALUES[0])));
  const success = [
    { request: { $case: "requestPut" as const, value: put(protobufSecret(SECRET_VALUES[1])) } },
  ];
  await walnut.client.client.txn({ compare: [], success, failure: [] });
  await walnut.client.client.put(put(jsonSecret(SECRET_VALUES[2]), `${KEY}-json`));
  for (const replicas of [1, 2]) {
    await walnut.client.client.put(put(deployment(replicas), DEPLOYMENT));
  }
  for (const [key, value] of Object.entries(OTHER_FORMS)) {
    await walnut.client.client.put(put(value, key));
  }
  for (let i = 0; i < 4; i++) {
    await walnut.client.client.put(put(utf8("x".repeat(2_000)), "/fills-further-pages"));
  }
  await client(`user add root:${PASSWORD}`);
  await client("user grant-role root root");
  await client("auth enable");
  await client(`--user=root:${PASSWORD} user add ann:${PASSWORD}`);
  await client(`--user=root:${PASSWORD} del ${KEY}`);
}

/** The hashes, in base64 and as they are, and the tokens that the log has. */
function credentialsIn(dataDir: string): string[] {
  const folder = join(dataDir, "member", "wal");
  const log = readdirSync(folder)
    .map((name) => readFileSync(join(folder, name), "latin1"))
    .join("");
  const hashes = [...new Set(log.match(/JDJ[hi][A-Za-z0-9+/]{76}/g))];
  // Field 3 of a login, with 16 letters.
  const fields = log.split("\x1a\x10").slice(1);
  const tokens = fields
    .map((field) => field.slice(0, 16))
    .filter((text) => /^[A-Za-z]{16}$/.test(text));
  assert.ok(
    hashes.length >= 2 && tokens.length > 0,
    `${hashes.length} hashes, ${tokens.length} tokens`,
  );
  return [...hashes, ...hashes.map((hash) => Buffer.from(hash, "base64").toString()), ...tokens];
}

/** The output, and what its words in base64 and hexadecimal contain. */
function decoded(output: string): string {
  const base64 = output.match(/[A-Za-z0-9+/]{12,}/g) ?? [];
  const hexadecimal = output.match(/(?<=0x)[0-9a-f]+/g) ?? [];
  const within = (texts: readonly string[], encoding: "base64" | "hex"): string =>
    texts.map((text) => Buffer.from(text, encoding).toString("latin1")).join("\n");
  const values = within(base64, "base64");
  // The values of a Secret in JSON are in base64, too.
  return [
    output,
    values,
    within(values.match(/[A-Za-z0-9+/]{12,}/g) ?? [], "base64"),
    within(hexadecimal, "hex"),
  ].join("\n");
}

test("no command shows credentials without --show-secrets; objects of Kubernetes are readable", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-secrets-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const dir = join(folder, "default.etcd");
  await writeSecrets(dir);
  const secrets = [PASSWORD, OTHER, ...SECRET_VALUES, ...credentialsIn(dir)];
  // Without its log, so that the report has keys in doubt.
  const damaged = join(folder, "damaged.db");
  cpSync(join(dir, "member", "snap", "db"), damaged);
  damagePageWith(damaged, SECRET_VALUES[0]);
  const salvage = ["db", "salvage", damaged, "--accept-loss", "-o", join(folder, "salvaged.db")];

  const commands: string[][] = [
    ["log", dir],
    ["log", dir, "--prefix", "/registry/", "--revisions"],
    ["history", dir, KEY],
    ["history", dir, `${KEY}-json`],
    ["history", dir, DEPLOYMENT],
    ...Object.keys(OTHER_FORMS).map((key) => ["history", dir, key]),
    ["undo", dir, "--revision", "3"],
    ["export", dir],
    ["export", dir, "--format=yaml"],
    ["export", dir, "--revision=2"],
    ["export", dir, "--raw"],
    ["export", dir, "--format=yaml-map"],
    ["export", dir, "--format=json-map"],
    ["diff", dir, join(folder, "before.db"), "--values"],
    ["diff", dir, join(folder, "before.db")],
    ["sizes", dir],
    ["doctor", dir],
    ["wal", "verify", dir],
    ["wal", "dump", dir],
    ["wal", "repair", dir],
    ["autopilot", "continue", dir],
    ["autopilot", "set-aside", dir],
    ["autopilot", "restore", dir, join(folder, "before.db")],
    ["db", "check", dir],
    ["db", "stats", dir],
    ["db", "salvage", damaged, "-o", join(folder, "refused.db"), "--json"],
    salvage,
    ["export", damaged],
    ["archive", "verify", dir],
  ];
  const withoutJson = /^(wal repair|db|export|archive|autopilot)/;
  const all = [
    ["recover", dir, "--to", "rev:3", "-o", join(folder, "before.db")],
    ...commands,
    ...commands
      .filter((args) => !withoutJson.test(args.join(" ")))
      .map((args) => [...args, "--json"]),
  ];
  const names = new Set(all.flatMap((args) => [args[0]!, args.slice(0, 2).join(" ")]));
  const own = allCommands().flatMap(([path, command]) => (isOwn(command) ? [path] : []));
  // `open` prints only its address; src/tools/explorer tests what the page shows. `top` and
  // `import` need a server: see their tests. The others read no data directory, or print only names
  // of files and IDs.
  const missing = own.filter((name) => !names.has(name));
  assert.deepEqual(
    missing.sort(),
    [
      "archive fetch",
      "archive hand-over",
      "archive run",
      "auth diff",
      "auth export",
      "auth import",
      "authority add",
      "authority list",
      "authority remove",
      "authority revoke",
      "authority switch",
      "certificate",
      "import",
      "init",
      "open",
      "top",
    ],
    "a new command belongs into this test",
  );

  const shown = ["log", dir, "--json", "--show-secrets"];
  const script = join(import.meta.dirname, "run-offline.ts");
  const { stdout, stderr } = await run(process.execPath, [script, JSON.stringify([...all, shown])]);
  const outputs = stdout.split(END_OF_COMMAND);
  const errors = stderr.split(END_OF_COMMAND);
  assert.equal(outputs.length, all.length + 2, stderr);
  for (const [i, args] of all.entries()) {
    const output = `${outputs[i]}${errors[i]}`;
    assert.notEqual(output, "", args.join(" "));
    const found = secrets.filter((secret) => decoded(output).includes(secret));
    assert.deepEqual(found, [], `${args.join(" ")} shows:\n${output}`);
  }
  const outputOf = (...args: string[]): string =>
    outputs[all.findIndex((each) => each.join() === args.join())]!;
  assert.match(
    outputOf("log", dir),
    /put "\/registry\/deployments\/shop\/web" Deployment \(\d+ bytes\)\n/,
  );
  assert.match(
    outputOf("history", dir, DEPLOYMENT),
    /^ +replicas: 1\n[^]*^ +changed +spec\.replicas: 1 → 2$/m,
  );
  assert.match(outputOf(...salvage), /unverified.*\n {2}"\/[^]*^Wrote /m);
  const keyList = decoded(readFileSync(join(folder, "salvaged.db.lost.jsonl"), "utf8"));
  assert.deepEqual(
    secrets.filter((secret) => keyList.includes(secret)),
    [],
  );
  const requested = decoded(outputs[all.length]!);
  const hidden = secrets.filter((secret) => secret !== PASSWORD && !requested.includes(secret));
  assert.deepEqual(hidden, [], "with --show-secrets, the search finds them");
});
