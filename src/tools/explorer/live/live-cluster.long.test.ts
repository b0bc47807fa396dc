import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { HANG_MS, until } from "../../../base/test-support/until.ts";
import { AuthDefinition } from "../../../base/proto/generated/etcdserverpb/auth.ts";
import { DeleteRangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { Client, type ClientOptions } from "../../../client/client.ts";
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { UTC } from "../../../readers/log/test-support/utc.ts";
import { RemoteLog } from "../../../readers/remote/remote-log.ts";
import { startCluster, startEtcd } from "../../../testing/start.ts";
import { LiveCluster } from "./live-cluster.ts";
import { Fixture } from "../test-support/fixture.ts";
import { CREDENTIAL } from "../test-support/sample-keys.ts";
import type { SearchView, VersionsView } from "../views.ts";
import { ClusterAccess } from "./access.ts";
import type { BrowseView, ClusterView, LeasesView, LiveKeyView } from "./views.ts";

const PATIENT = { dialTimeoutMs: HANG_MS, callTimeoutMs: HANG_MS, proxyVariables: {} };
const ROOT = { name: "root", password: "secret" };

const idOf = (key: string): string => Buffer.from(key).toString("base64url");

/** The page's server for a running cluster. */
interface Opened {
  readonly fixture: Fixture;
  /** Asks for a view until it passes the check. */
  readonly when: <View>(path: string, check: (view: View) => boolean) => Promise<View>;
}

async function open(
  t: TestContext,
  endpoint: string,
  more: Partial<ClientOptions> = {},
  { readsLog = false } = {},
): Promise<Opened> {
  const directory = mkdtempSync(join(tmpdir(), "explorer-"));
  const client = { endpoints: [endpoint], ...PATIENT, ...more };
  const platform = nodePlatform({ log: { level: "error" } });
  const logClients: Client[] = [];
  const openLog = (): Promise<RemoteLog> =>
    RemoteLog.open([endpoint], {
      localDisk: platform.disk,
      temporaryDirectory: directory,
      keepsCopies: false,
      openClient: () => {
        logClients.push(new Client(client));
        return logClients.at(-1)!;
      },
      callTimeoutMs: HANG_MS,
    });
  const live = await LiveCluster.open({
    client,
    logAccess: readsLog ? { platform, time: UTC, openLog } : undefined,
    connection: { flags: {}, variables: [] },
    wording: { key: (key) => Buffer.from(key).toString() },
    onBug: (error) => assert.ifError(error),
  });
  const fixture = await Fixture.open(
    Object.assign(live.location, { openLog }),
    join(directory, "scratch"),
    live,
  );
  t.after(async () => {
    live.close();
    for (const logClient of logClients) logClient.close();
    await fixture.close();
    rmSync(directory, { recursive: true });
  });
  const when = <View>(path: string, check: (view: View) => boolean): Promise<View> => {
    const ask = (): Promise<View | false> =>
      fixture.get<View>(path).then((view) => check(view) && view);
    return until(ask, () => `${check.toString()}: ${fixture.answers.at(-1)}`, { everyMs: 20 });
  };
  return { fixture, when };
}

const namesOf = ({ rows }: BrowseView): string => rows.map(({ name }) => name.text).join();

test("keys stay current after a compaction under the watch, a restart and a flood of changes", async (t) => {
  const etcd = await startEtcd();
  const { when } = await open(t, etcd.url);
  t.after(() => etcd.stop());
  await etcd.client.put("a/1", "1");
  await when<BrowseView>(
    "browse",
    (view) => namesOf(view) === "a/" && view.following.state === "live",
  );
  await etcd.client.put("b", "1");
  await when<BrowseView>("browse", ({ changes }) => changes[0]?.key.text === "b");
  await etcd.compactUnderWatches();
  await etcd.client.delete("a/1");
  await when<BrowseView>(
    "browse",
    (view) => namesOf(view) === "b" && view.following.state === "live",
  );
  await etcd.restart();
  await etcd.client.put("c", "1");
  await when<BrowseView>(
    "browse",
    (view) => namesOf(view) === "b,c" && view.following.state === "live",
  );

  let state = "live";
  while (state !== "busy") {
    await Promise.all(
      Array.from({ length: 8 }, () =>
        etcd.client.put("large", "x".repeat(1_000_000), { timeoutMs: HANG_MS }),
      ),
    );
    state = (await when<BrowseView>("browse", () => true)).following.state;
  }
  await etcd.client.put("d", "1");
  await when<BrowseView>("browse", (view) => namesOf(view) === "b,c,d,large");
});

test("a key has its versions, their undo commands and its lease; credentials are masked; bad parameters are rejected", async (t) => {
  const etcd = await startEtcd();
  const { fixture, when } = await open(t, etcd.url);
  t.after(() => etcd.stop());
  const key = "/registry/secrets/it's $(here)";
  const path = `key?key=${idOf(key)}`;
  for (let i = 0; i < 30; i++) await etcd.client.put(key, CREDENTIAL + i);
  const first = await when<LiveKeyView>(path, (view) => view.key !== null);
  assert.deepEqual(
    [first.key!.versions.length, first.olderThan, first.key!.versions[0]!.isMasked],
    [25, 7, true],
  );
  assert.equal(
    first.key!.versions[0]!.undo!.commands.join(),
    `walnut undo --endpoints=${etcd.url} --revision=31 --only-key='/registry/secrets/it'\\''s $(here)'`,
  );
  assert.equal((await fixture.get<LiveKeyView>(`${path}&stamp=${first.stamp}`)).key, null);
  const older = await when<LiveKeyView>(`${path}&before=7`, (view) => view.key !== null);
  assert.deepEqual(
    older.key!.versions.map(({ revision }) => revision),
    [6, 5, 4, 3, 2],
  );

  const { revision } = await etcd.client.delete(key);
  await when<LiveKeyView>(path, (view) => view.key?.versions[0]?.what === "deleted");
  const deleted = await when<LiveKeyView>(
    `${path}&deleted=${revision}`,
    (view) => view.key !== null,
  );
  assert.deepEqual(
    deleted.key!.versions.slice(0, 2).map(({ what }) => what),
    ["deleted", "changed, version 30"],
  );

  await etcd.client.put(key, "", { lease: await etcd.client.lease({ ttlSeconds: 500 }) });
  await when<LiveKeyView>(path, ({ lease }) => lease?.grantedSeconds === 500);
  await when<LeasesView>("leases", ({ leases }) => leases[0]?.keys[0]?.text === key);
  assert.equal((await fixture.get<SearchView>("search?text=IT%27S")).keys.length, 1);
  assert.deepEqual((await fixture.get<SearchView>(`search?text=${CREDENTIAL}`)).keys, []);

  const statusOf = async (route: string, init?: RequestInit): Promise<number> =>
    (await fetch(`${fixture.server.url}api/${route}`, init)).status;
  for (const bad of [
    "key",
    "browse?key=%25",
    "browse?from=%25",
    `${path}&before=1`,
    "leases?skip=-1",
    "search",
  ]) {
    assert.equal(await statusOf(bad), 400, bad);
  }
  for (const route of ["cluster", "browse", path, "leases", "search?text=a"]) {
    assert.equal(await statusOf(route, { method: "POST" }), 405, route);
    assert.equal(
      await statusOf(route, { headers: { origin: "http://other.example" } }),
      403,
      route,
    );
  }
});

/** Returns the title and the commands with which the newest version is undone. */
function undoTextOf({ key }: LiveKeyView): string {
  const undo = key?.versions[0]?.undo;
  return undo ? [undo.title, ...undo.commands].join("\n") : "";
}

test("an open key loses its undo command when the old value's lease ends, or the value is compacted", async (t) => {
  const etcd = await startEtcd();
  const { when } = await open(t, etcd.url);
  t.after(() => etcd.stop());
  const lease = await etcd.client.lease({ ttlSeconds: 500 });
  await etcd.client.put("a", "1", { lease });
  const { revision } = await etcd.client.put("a", "2");
  const path = `key?key=${idOf("a")}`;
  const offered = await when<LiveKeyView>(path, (view) => undoTextOf(view).includes("walnut undo"));

  await lease.release();
  const ended = await when<LiveKeyView>(
    `${path}&stamp=${offered.stamp}`,
    ({ key }) => key !== null,
  );
  assert.match(undoTextOf(ended), /^The lease of the old value has ended.*$/);

  await etcd.client.client.compact({ revision, physical: true });
  await when<LiveKeyView>(`${path}&stamp=${ended.stamp}`, (view) =>
    /^The versions before this one were compacted.*$/.test(undoTextOf(view)),
  );
});

test("a key's versions have their users and times, or a note says why the log cannot be read", async (t) => {
  const etcd = await startEtcd();
  await etcd.client.put("k", "1");
  const anonymous = await open(t, etcd.url, {}, { readsLog: true });
  await anonymous.when<LiveKeyView>(`key?key=${idOf("k")}`, ({ key }) =>
    (key?.notes[0] ?? "").startsWith("Times and users need the log: "),
  );

  const { userAdd, userGrantRole, authEnable } = AuthDefinition.methods;
  const setUp = new Client({ endpoints: [etcd.url], ...PATIENT });
  await setUp.auth(userAdd, { ...ROOT, hashedPassword: "", options: undefined });
  await setUp.auth(userGrantRole, { user: "root", role: "root" });
  await setUp.auth(authEnable, {});
  setUp.close();
  const root = new Client({ endpoints: [etcd.url], ...PATIENT, user: ROOT });
  const { when, fixture } = await open(t, etcd.url, { user: ROOT }, { readsLog: true });
  t.after(() => [root.close(), etcd.stop()][1]);

  const requestsOf = (view: VersionsView | null): string | undefined =>
    view?.versions.map(({ request }) => `${request?.user}: ${request?.text}`).join("; ");
  const shows = (text: string): Promise<LiveKeyView> =>
    when<LiveKeyView>(`key?key=${idOf("k")}`, ({ key }) => requestsOf(key) === text);
  const { key: first } = await shows(": put k, 1 bytes");
  assert.match(first!.versions[0]!.request!.time, /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d/);
  const { header } = await root.deleteRange(DeleteRangeRequest.create({ key: Buffer.from("k") }));
  await shows("root: delete k; : put k, 1 bytes");

  // A copy has lost these versions, but the log still has them.
  await root.compact({ revision: header!.revision, physical: true });
  const copied = await fixture.get<VersionsView>(`versions?key=${idOf("k")}`);
  assert.equal(requestsOf(copied), "root: delete k; : put k, 1 bytes");
});

test("a page whose keys were deleted shows the next ones", async (t) => {
  const etcd = await startEtcd();
  const { when } = await open(t, etcd.url);
  t.after(() => etcd.stop());
  await Promise.all(Array.from({ length: 100 }, (_, i) => etcd.client.put(`a${i}`, "")));
  await etcd.client.put("b", "");
  await when<BrowseView>(
    "browse",
    ({ next, following }) => next !== null && following.state === "live",
  );
  await Promise.all(Array.from({ length: 100 }, (_, i) => etcd.client.delete(`a${i}`)));
  await when<BrowseView>("browse", (view) => namesOf(view) === "b" && view.total === 1);
});

test("an application searches all that it may read: prefixes, ranges and single keys, each key once; it is offered to undo only what it may write", async (t) => {
  const etcd = await startEtcd();
  const keys = ["a/x", "a/xx", "b/x", "c1x", "c2x", "c3x", "dx", "dxx", "zx"];
  for (const key of [...keys, ...keys]) await etcd.client.put(key, "");
  const setUp = new Client({ endpoints: [etcd.url], ...PATIENT });
  const { userAdd, userGrantRole, roleAdd, roleGrantPermission, authEnable } =
    AuthDefinition.methods;
  await setUp.auth(roleAdd, { name: "app" });
  for (const name of ["root", "app"]) {
    await setUp.auth(userAdd, { ...ROOT, name, hashedPassword: "", options: undefined });
    await setUp.auth(userGrantRole, { user: name, role: name });
  }
  const granted = [[0, "a/", "a0"], [0, "a/x", ""], [1, "b/", "b0"], [2, "c1", "c3"], [0, "dx", ""], [0, "y", "\0"]] as const; // prettier-ignore
  for (const [permType, key, end] of granted) {
    const perm = { permType, key: Buffer.from(key), rangeEnd: Buffer.from(end) };
    await setUp.auth(roleGrantPermission, { name: "app", perm });
  }
  await setUp.auth(authEnable, {});
  setUp.close();
  const { fixture, when } = await open(t, etcd.url, { user: { ...ROOT, name: "app" } });
  t.after(() => etcd.stop());
  await fixture.get("viewer");
  const found = await fixture.get<SearchView>("search?text=x");
  assert.deepEqual(
    [found.keys.map(({ key }) => key.text), found.searched, found.next],
    [["a/x", "a/xx", "c1x", "c2x", "dx", "zx"], 6, null],
  );

  const undoTextOfKey = async (key: string): Promise<string> =>
    undoTextOf(await when<LiveKeyView>(`key?key=${idOf(key)}`, (view) => view.key !== null));
  assert.match(await undoTextOfKey("a/x"), /^This user may not write.*$/);
  assert.match(await undoTextOfKey("c1x"), /^walnut undo --endpoints/m);
});

test("a token that is no longer valid is replaced, and plain URLs that the user has not named get none", async (t) => {
  const cluster = await startCluster(3);
  const { url } = cluster.leader;
  const root = new Client({ endpoints: [url], ...PATIENT, user: ROOT });
  const { userAdd, userGrantRole, authEnable, userChangePassword } = AuthDefinition.methods;
  const setUp = new Client({ endpoints: [url], ...PATIENT });
  await setUp.auth(userAdd, { ...ROOT, hashedPassword: "", options: undefined });
  await setUp.auth(userGrantRole, { user: "root", role: "root" });
  await setUp.auth(authEnable, {});
  setUp.close();
  const { when } = await open(t, url, { user: ROOT });
  t.after(() => [root.close(), cluster.stop()][1]);
  const knowsAlarms = ({ members }: ClusterView): string =>
    members
      .filter(({ state }) => Array.isArray(state?.alarms))
      .map((member) => member.url)
      .join();
  const view = await when<ClusterView>(
    "cluster",
    (now) =>
      knowsAlarms(now) === url && now.members.filter(({ state }) => state !== null).length === 3,
  );
  assert.deepEqual(
    view.members.filter(({ isAnonymous }) => !isAnonymous).map((member) => member.url),
    [url],
  );

  await when<BrowseView>("browse", ({ following }) => following.state === "live");
  // Ends all tokens of the user.
  await root.auth(userChangePassword, { ...ROOT, hashedPassword: "" });
  const key = Buffer.from("after");
  const { header } = await root.put({
    key,
    value: key,
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  });
  await when<BrowseView>("browse", (now) => namesOf(now) === "after");
  await when<ClusterView>(
    "cluster",
    (now) =>
      now.revision === header!.revision &&
      now.members.every(({ answeredAt }) => answeredAt !== null) &&
      knowsAlarms(now) === url,
  );
  await when<LiveKeyView>(`key?key=${idOf("after")}`, (now) => now.key?.total === 1);
});

test("credentials go to named endpoints, and to URLs whose certificate is verified", () => {
  const trusted = (more: Partial<ClientOptions>): boolean[] => {
    const access = new ClusterAccess({ endpoints: ["http://127.0.0.1:1"], ...PATIENT, ...more });
    access.close();
    return ["http://127.0.0.1:1/", "http://127.0.0.1:2", "https://127.0.0.1:2"].map((url) =>
      access.isTrusted(url),
    );
  };
  assert.deepEqual(trusted({}), [true, true, true]);
  assert.deepEqual(trusted({ user: ROOT }), [true, false, true]);
  assert.deepEqual(trusted({ token: "a", tls: { anyServer: true } }), [true, false, false]);
});
