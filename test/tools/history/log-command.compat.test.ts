/**
 * `walnut log` and `walnut history` on directories written by etcd and by Walnut: every version of
 * every key is attributed to the request that made it, times and bounds are true, and no output has
 * a secret.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { historyLines } from "../../../src/tools/history/history-lines.ts";
import { readKeyHistory } from "../../../src/tools/history/key-history.ts";
import type { KeyVersion } from "../../../src/tools/history/key-version.ts";
import { sourceOf } from "../../../src/readers/log/log-source.ts";
import type { OutcomeJson } from "../../../src/readers/log/entries/known-outcome.ts";
import { UTC } from "../../../src/readers/log/test-support/utc.ts";
import { readLog } from "../../../src/tools/history/test-support/read-log.ts";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { fileTimes } from "../../../src/base/platform/node/file-times.ts";
import { runPages } from "../../manual/page.ts";
import { AuthAdmin, authPath, authRequest, CHEAP_PASSWORDS } from "../../support/auth.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { asBytes, revisionOf, type EtcdClient } from "../../support/client.ts";
import { decode, encode, type Message } from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { chooseSeed } from "../../support/random.ts";
import { TestServers } from "../../support/servers.ts";

const d = { ...nodePlatform({ log: { level: "error" } }), timesOf: fileTimes };

/** A change that a request made, as its answer showed it. */
interface Change {
  readonly revision: number;
  readonly value: string | undefined;
  /** Unique in the request. */
  readonly mark: string;
  readonly from: number;
  readonly to: number;
}

const KEYS = ["a", "b", "c"];
const REQUESTS = 70;

/** Makes random requests, one after another, and returns the changes of each key. */
async function load(
  client: EtcdClient,
  random: SeededRandom,
): Promise<ReadonlyMap<string, readonly Change[]>> {
  const changes = new Map(KEYS.map((key): [string, Change[]] => [key, []]));
  const exists = (key: string): boolean => changes.get(key)!.at(-1)?.value !== undefined;
  const leases: { readonly id: unknown; readonly key: string; readonly revision: number }[] = [];
  for (let n = 0; n < REQUESTS; n++) {
    const key = KEYS[random.between(0, KEYS.length)]!;
    const mark = `#${n}.`;
    const from = Date.now();
    let response: Message;
    let changed: readonly (readonly [string, string | undefined])[] = [];
    const put = (value: string): Message => ({
      request_put: { key: asBytes(key), value: asBytes(value) },
    });
    const kind = random.between(0, 10);
    if (kind < 4) {
      response = await client.call("Put", { key: asBytes(key), value: asBytes(mark) });
      changed = [[key, mark]];
    } else if (kind < 6) {
      // The end of the range is unique, and the range has only this key.
      response = await client.call("DeleteRange", {
        key: asBytes(key),
        range_end: asBytes(`${key}${mark}`),
      });
      changed = exists(key) ? [[key, undefined]] : [];
    } else if (kind < 9) {
      const other = KEYS[random.between(0, KEYS.length)]!;
      // The other key exists.
      const compare = [{ result: 1, target: 0, key: asBytes(other), version: 0 }];
      const request = {
        compare,
        success: [put(`yes${mark}`)],
        failure: kind === 6 ? [put(`no${mark}`)] : [],
      };
      response = await client.call("Txn", request);
      if (response["succeeded"] === true) changed = [[key, `yes${mark}`]];
      else if (kind === 6) changed = [[key, `no${mark}`]];
    } else {
      const lease = await client.call("LeaseGrant", { TTL: 600 });
      response = await client.call("Put", {
        key: asBytes(key),
        value: asBytes(mark),
        lease: lease["ID"],
      });
      changed = [[key, mark]];
      leases.push({ id: lease["ID"], key, revision: revisionOf(response) });
    }
    for (const [name, value] of changed) {
      changes
        .get(name)!
        .push({ revision: revisionOf(response), value, mark, from, to: Date.now() });
    }
    if (n === REQUESTS / 2) await client.call("Compact", { revision: revisionOf(response) - 20 });
  }
  return changes;
}

function assertVersions(
  found: readonly KeyVersion[],
  expected: readonly Change[],
  exact: boolean,
): void {
  const text = (value: Uint8Array | undefined): string | undefined =>
    value === undefined ? undefined : Buffer.from(value).toString();
  assert.deepEqual(
    found.map(({ revision, value }) => [revision, text(value)]),
    expected.map(({ revision, value }) => [revision, value]),
  );
  for (const [i, { entry, revision }] of found.entries()) {
    const { mark, from, to } = expected[i]!;
    assert.ok(entry !== undefined, `no request is known for revision ${revision}`);
    const request = JSON.stringify(entry.request, (_name, field: unknown) => {
      if (field instanceof Uint8Array) return Buffer.from(field).toString();
      return typeof field === "bigint" ? String(field) : field;
    });
    assert.ok(
      request.includes(mark),
      `revision ${revision} was made by the request with ${mark}, not by ${request}`,
    );
    const { after, before } = entry.time;
    assert.ok(
      after <= to && before >= from,
      `${after} to ${before} is not the time of ${mark}, ${from} to ${to}`,
    );
    if (exact) {
      assert.ok(after === before && after >= from, `${after} is not within ${from} to ${to}`);
    }
  }
}

for (const [name, binary] of [
  ["etcd", reference],
  ["Walnut", walnut],
] as const) {
  test(
    `the history of keys on a directory of ${name} is exact`,
    { skip: skipReason() },
    async (t) => {
      const testServers = TestServers.for(t);
      const server = await testServers.start(binary(), await testServers.memberConfig());
      const seed = chooseSeed(process.env["WALNUT_SEED"]);
      t.diagnostic(`seed ${seed}`);
      const changes = await load(server.client, new SeededRandom(seed));
      const folder = join(server.memberConfig.dataDir, "member", "wal");

      const followed: string[] = [];
      const following = readLog(d, folder, { follow: true }, (lines) => {
        followed.splice(0, followed.length, ...lines);
        return !lines.some((line) => line.includes('"the last"'));
      });
      while (!followed.some((line) => line.includes(`#${REQUESTS - 1}.`))) {
        await new Promise((next) => setTimeout(next, 20));
      }
      await server.client.put("z", "the last");
      await following;
      await server.stop();

      for (const key of KEYS) {
        const expected = changes.get(key)!;
        const options = { onProgress: () => undefined };
        const scratch = join(testServers.folder, "scratch");
        const replayed = await readKeyHistory(d, folder, asBytes(key), { ...options, scratch });
        assertVersions(replayed.versions, expected, name === "Walnut");
      }
    },
  );
}

test("the marks on a log of etcd are its answers", { skip: skipReason() }, async (t) => {
  const testServers = TestServers.for(t);
  const server = await testServers.start(reference(), await testServers.memberConfig(), {
    flags: CHEAP_PASSWORDS,
  });
  const { client } = server;
  const admin = new AuthAdmin(client);
  await admin.addRole("shop", "readwrite", "shop/", "shop0");
  await admin.addUser("shop", "s", ["shop"]);
  await admin.enable("r");
  const [root, shop] = [admin.token!, await admin.login("shop", "s")];
  const answers: string[] = [];
  const ask = async (token: string, path: string, request: Uint8Array): Promise<void> => {
    const answer = await client.send(path, request, undefined, token);
    const isTxn = answer.kind !== "error" && path.endsWith("Txn");
    if (answer.kind === "error") answers.push(answer.text);
    else if (isTxn) answers.push(String(decode("TxnResponse", answer.bytes)["succeeded"] === true));
    else answers.push("applied");
  };
  const call = (token: string, name: string, message: Message): Promise<void> =>
    ask(
      token,
      `/etcdserverpb.${name.startsWith("Lease") ? "Lease" : "KV"}/${name}`,
      encode(`${name}Request` as "PutRequest", message),
    );
  const [own, other] = [asBytes("shop/a"), asBytes("bank/a")];
  const create = {
    compare: [{ result: 0, target: 0, key: own, version: 0 }],
    success: [{ request_put: { key: own } }],
  };
  await call(shop, "Txn", create);
  await call(shop, "Txn", create);
  await call(shop, "Put", { key: other });
  await call(shop, "DeleteRange", { key: other });
  await call(shop, "Put", { key: own, lease: 7 });
  await call(root, "Put", { key: other, ignore_value: true });
  for (const name of ["LeaseGrant", "LeaseGrant"]) await call(root, name, { ID: 7, TTL: 600 });
  await call(root, "Put", { key: other, lease: 7 });
  for (const token of [shop, root, root]) await call(token, "LeaseRevoke", { ID: 7 });
  await ask(
    shop,
    authPath("UserGrantRole"),
    authRequest("UserGrantRole", { user: "shop", role: "root" }),
  );
  await ask(root, authPath("RoleAdd"), authRequest("RoleAdd", { name: "shop" }));
  await ask(root, authPath("UserDelete"), authRequest("UserDelete", { name: "nobody" }));
  await server.stop();

  const source = sourceOf(join(server.memberConfig.dataDir, "member", "wal"));
  const scratch = join(testServers.folder, "scratch");
  const { lines } = await readLog(d, source, { scratch, json: true });
  const shown = lines.slice(-answers.length).map((line) => {
    const { outcome, error, succeeded } = JSON.parse(line) as OutcomeJson;
    return error === undefined ? String(succeeded ?? outcome) : ETCD_ERRORS[error];
  });
  assert.deepEqual(
    shown,
    answers.map((text) => text.replace("etcdserver: ", "")),
  );
  assert.equal(new Set(shown).size, Object.keys(ETCD_ERRORS).length + 3);
});

const ETCD_ERRORS: Readonly<Record<string, string>> = {
  AUTH_PERMISSION_DENIED: "permission denied",
  AUTH_ROLE_EXISTS: "role name already exists",
  AUTH_USER_NOT_FOUND: "user name not found",
  KEY_NOT_FOUND: "key not found",
  LEASE_EXISTS: "lease already exists",
  LEASE_NOT_FOUND: "requested lease not found",
};

const PASSWORD = "correct horse";
const SECRET = Buffer.from("k8s\0\n\x0c\n\x02v1\x12\x06Secret\x12\x0a\n\x08battery!", "latin1");

test(
  "no output has a password, a hash, a token or the value of a Secret, unless asked for",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(reference(), await testServers.memberConfig(), {
      flags: CHEAP_PASSWORDS,
    });
    const { client } = server;
    const key = "/registry/secrets/default/s";
    await client.put(key, SECRET);
    const put = {
      request_put: { key: asBytes(key), value: Buffer.concat([SECRET, Buffer.from(" 2")]) },
    };
    await client.call("Txn", { success: [{ request_txn: { success: [put] } }] });
    const admin = new AuthAdmin(client);
    await admin.enable(PASSWORD);
    const [token = ""] = admin.token!.split("."); // the log has the random part
    await admin.call("UserChangePassword", { name: "root", password: PASSWORD });
    await server.stop();
    const folder = join(server.memberConfig.dataDir, "member", "wal");
    const secrets = [PASSWORD, "$2a$", token, "battery!"].flatMap((text) => [
      text,
      base64Core(text),
    ]);
    const found = async (showSecrets: boolean): Promise<string[]> => {
      const outputs: string[] = [];
      for (const json of [false, true]) {
        outputs.push(...(await readLog(d, folder, { json, showSecrets })).lines);
        const { versions } = await readKeyHistory(d, folder, asBytes(key), {
          onProgress: () => undefined,
        });
        assert.equal(versions.length, 2);
        outputs.push(...historyLines(versions, UTC, { json, showSecrets }));
      }
      const decoded = outputs.flatMap((line) => [
        line,
        ...(line.match(/[\w+/]{8,}=*/g) ?? []).map(fromBase64),
      ]);
      return secrets.filter((secret) => decoded.some((line) => line.includes(secret)));
    };
    assert.deepEqual(await found(false), []);
    const shown = await found(true);
    for (const secret of ["$2a$", token, "battery!"]) {
      assert.ok(shown.includes(secret), `${secret} is not found`);
    }
  },
);

test(
  "the commands of docs/reference/history.md print what the page shows",
  { skip: skipReason() },
  async () => {
    await runPages(["docs/reference/history.md"]);
  },
);

const fromBase64 = (text: string): string => Buffer.from(text, "base64").toString("latin1");
/** The part of a text's base64 form that does not depend on its neighbours. */
const base64Core = (text: string): string => Buffer.from(text).toString("base64").slice(0, -4);
