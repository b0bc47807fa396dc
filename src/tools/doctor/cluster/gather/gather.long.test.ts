import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import test, { type TestContext } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { HANG_MS } from "../../../../base/test-support/until.ts";
import {
  AuthDefinition,
  AuthUserAddRequest,
} from "../../../../base/proto/generated/etcdserverpb/auth.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
} from "../../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { Client, type ClientOptions } from "../../../../client/client.ts";
import { LoginError } from "../../../../client/errors.ts";
import { TestAuthority } from "../../../../net/tls/test-support/authority.ts";
import { startCluster, startEtcd } from "../../../../testing/start.ts";
import { isKnown } from "../../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { type ClusterReport, judgeCluster } from "../judge-cluster.ts";
import { gatherFacts } from "./gather.ts";
import { isDowngrade } from "../../../../readers/cluster/probe/log-in.ts";

/** For servers that answer: a busy machine must not look like a fault. */
const PATIENT = { dialTimeoutMs: HANG_MS, callTimeoutMs: HANG_MS, proxyVariables: {} };
/** For tests that wait for a timeout. */
const BRIEF = { dialTimeoutMs: 300, callTimeoutMs: 300 };

async function examine(
  endpoints: readonly string[],
  more: Partial<ClientOptions> = {},
): Promise<ClusterReport & { facts: ClusterFacts }> {
  const facts = await gatherFacts({ endpoints, ...PATIENT, ...more });
  // The disk is in memory, but on a busy machine its times are those of the event loop.
  const report = judgeCluster(facts, { flags: {}, variables: [] });
  return { ...report, findings: report.findings.filter(({ code }) => code !== "disk-slow"), facts };
}

const codesOf = ({ findings }: ClusterReport): string[] => findings.map(({ code }) => code);
const gapsOf = ({ checks }: ClusterReport): string[] =>
  checks.flatMap(({ check, notChecked }) => notChecked.map((gap) => `${check}: ${gap}`));

function clientOf(t: TestContext, endpoint: string): Client {
  const client = new Client({ endpoints: [endpoint], ...PATIENT });
  t.after(() => client.close());
  return client;
}

async function enableAuthentication(client: Client): Promise<void> {
  const { userAdd, userGrantRole, authEnable } = AuthDefinition.methods;
  for (const name of ["root", "ann"]) {
    await client.auth(userAdd, AuthUserAddRequest.create({ name, password: "secret" }));
  }
  await client.auth(userGrantRole, { user: "root", role: "root" });
  await client.auth(authEnable, {});
}

const raiseNoSpace = (client: Client): Promise<unknown> =>
  client.alarm({
    action: AlarmRequest_AlarmAction.ACTIVATE,
    alarm: AlarmType.NOSPACE,
    memberID: 0n,
  });

/** Advances the cluster's clock until the condition holds, by at most `ms`. */
async function within(
  cluster: { advance(ms: number): Promise<void> },
  ms: number,
  holds: () => boolean,
): Promise<void> {
  for (let passed = 0; passed < ms && !holds(); passed += 100) await cluster.advance(100);
  assert.ok(holds(), `not true after ${ms} ms: ${holds.toString()}`);
}

test("one endpoint leads to all members, everything is checked, and nothing is written", async (t) => {
  const cluster = await startCluster(3);
  t.after(() => cluster.stop());
  await cluster.client.put("a", "1", { timeoutMs: HANG_MS, idempotent: true });
  const { url } = cluster.leader;
  const client = clientOf(t, url);
  // The leader of a new cluster writes its version by itself.
  await within(
    cluster,
    5_000,
    () => cluster.leader.running!.member.cluster.clusterVersion() !== undefined,
  );
  const before = await client.status(url);
  const report = await examine([cluster.urls[1]!.replace("http://", "")]);
  assert.deepEqual([codesOf(report), gapsOf(report)], [[], []]);
  assert.deepEqual(
    report.facts.members.map(({ name, state }) => [name, isKnown(state) && state.endpoint]),
    cluster.members.map(({ name, url }) => [name, url]),
  );
  assert.equal(
    report.checks.find(({ check }) => check === "hashes")!.seen,
    "equal on 3 voters at revision 2",
  );
  const after = await client.status(url);
  assert.ok(
    after.raftIndex - before.raftIndex <= after.raftTerm - before.raftTerm,
    "only an election adds an entry",
  );

  const other = await startEtcd();
  t.after(() => other.stop());
  assert.deepEqual(codesOf(await examine([other.url, ...cluster.urls])), ["endpoint-foreign"]);

  cluster.refuseCalls("HashKV", {
    status: "permissionDenied",
    message: "etcdserver: permission denied",
  });
  assert.deepEqual(gapsOf(await examine([url])), [
    "hashes: m1, m2 and m3: permission denied, the user needs the role root",
  ]);
});

test("without a quorum the survivor is found, also where nobody can log in", async (t) => {
  const cluster = await startCluster(3);
  t.after(() => cluster.stop());
  const [first, survivor, last] = cluster.members;
  await enableAuthentication(clientOf(t, survivor!.url));
  await first!.stop();
  await last!.stop();
  const user = { name: "root", password: "secret" };
  await within(cluster, 5_000, () => survivor!.running!.member.leadership.leader === 0n);
  // Both would wait for a leader until their timeout.
  for (const method of ["Authenticate", "Range"]) cluster.refuseCalls(method);
  const report = await examine([survivor!.url], { user });
  assert.deepEqual(codesOf(report), ["quorum-lost", "no-leader"]);
  assert.ok(
    report.findings[0]!.summary.includes(`survivor is ${survivor!.url},`),
    report.findings[0]!.summary,
  );
  assert.notEqual(report.facts.loginProblem, null);
});

test("what a user may not read comes from the metrics, or is not checked; a wrong password is an error", async (t) => {
  const etcd = await startEtcd({ emulate: "3.5" });
  t.after(() => etcd.stop());
  const client = clientOf(t, etcd.url);
  await enableAuthentication(client);
  const as = (name: string, password = "secret"): ReturnType<typeof examine> =>
    examine([etcd.url], { user: { name, password } });
  const [root, ann] = [await as("root"), await as("ann")];
  assert.deepEqual([codesOf(root), gapsOf(root), codesOf(ann), gapsOf(ann)], [[], [], [], []]);
  assert.equal(ann.facts.members[0]!.id, root.facts.members[0]!.id);
  assert.doesNotMatch(JSON.stringify(root), /secret/);
  assert.ok(
    gapsOf(await examine([etcd.url])).includes(
      "members: the member list: authentication is enabled, and no user is logged in",
    ),
  );
  await assert.rejects(as("root", "wrong"), LoginError);

  const admin = new Client({
    endpoints: [etcd.url],
    ...PATIENT,
    user: { name: "root", password: "secret" },
  });
  t.after(() => admin.close());
  await raiseNoSpace(admin);
  // ann's check was denied the status, which is not reported. A denied read is.
  assert.deepEqual(codesOf(await as("root")), ["alarm-nospace"]);
  const user = { name: "ann", password: "secret" };
  const annsClient = new Client({ endpoints: [etcd.url], ...PATIENT, user });
  t.after(() => annsClient.close());
  await assert.rejects(annsClient.status(etcd.url), /permission denied/);
  assert.deepEqual(codesOf(await as("root")), ["alarm-nospace"]);
  await assert.rejects(annsClient.hash(etcd.url), /permission denied/);
  assert.deepEqual(codesOf(await as("root")), ["alarm-nospace", "permission-denied"]);
  assert.deepEqual(codesOf(await as("ann")), ["alarm-nospace"]);
});

test("it ends when a port accepts connections and says nothing", async (t) => {
  const sockets: Socket[] = [];
  const mute = createServer((socket) => sockets.push(socket.on("error", () => undefined))).listen(
    0,
    "127.0.0.1",
  );
  t.after(() => [mute.close(), ...sockets.map((socket) => socket.destroy())]);
  await once(mute, "listening");
  const { port } = mute.address() as AddressInfo;
  const endpoints = [`http://127.0.0.1:${port}`, `https://127.0.0.1:${port}`];
  const report = await examine(endpoints, { ...BRIEF, user: { name: "root", password: "secret" } });
  assert.deepEqual(codesOf(report), ["no-answer"]);
  assert.deepEqual(
    report.checks.filter(({ result }) => result === "healthy"),
    [],
  );
});

test("it ends when a member connects and answers no call", async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  for (const method of ["Status", "MemberList", "Range", "HashKV"]) {
    etcd.delayCalls(method, 3_600_000);
  }
  const report = await examine([etcd.url], BRIEF);
  assert.deepEqual([report.findings[0]!.check, report.verdict], ["quorum", "critical"]);
});

test("a member that stops serving during the check is not taken for one that records no events", async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  const relay = createServer((socket) => {
    socket
      .on("error", () => undefined)
      .once("data", (first) => {
        if (first.includes("/walnut/events")) {
          return void socket.end("HTTP/1.1 503 Stopping\r\ncontent-length: 0\r\n\r\n");
        }
        const member = connect(Number(new URL(etcd.url).port), "127.0.0.1").on("error", () =>
          socket.destroy(),
        );
        member.write(first);
        socket.pipe(member).pipe(socket);
      });
  }).listen(0, "127.0.0.1");
  t.after(() => relay.close());
  await once(relay, "listening");
  const report = await examine([`http://127.0.0.1:${(relay.address() as AddressInfo).port}`]);
  assert.match(gapsOf(report).join("\n"), /^incidents: .*the member has stopped serving/m);
});

test("an expired certificate is named, although it keeps the client from connecting", async (t) => {
  const authority = TestAuthority.for(t);
  const files = authority.issue({
    commonName: "old",
    notBefore: Date.UTC(2020, 0),
    notAfter: Date.UTC(2021, 0),
  });
  const [cert, key, ca] = [files.certificate, files.key, authority.trustedAuthority].map(
    ({ path }) => readFileSync(path),
  );
  const server = createTlsServer({ cert, key }, (socket) =>
    socket.on("error", () => undefined).resume(),
  );
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const report = await examine([endpoint], { callTimeoutMs: 300, tls: { ca: ca! } });
  assert.deepEqual(codesOf(report), ["certificate-expired", "no-answer"]);
  assert.equal(
    report.findings[0]!.summary,
    `The certificate CN=old of ${endpoint} expired at 2021-01-01T00:00:00Z.`,
  );
  assert.deepEqual(
    report.facts.certificates.map(({ use }) => use),
    ["server", "authority"],
  );
});

test("a token for endpoints with TLS is not for a URL without it", () => {
  const isWithheld = (named: string, url: string): boolean =>
    isDowngrade(url, { endpoints: [named], ...BRIEF });
  assert.equal(isWithheld("https://127.0.0.1:1", "http://127.0.0.1:2"), true);
  assert.equal(isWithheld("https://127.0.0.1:1", "https://127.0.0.1:2"), false);
  assert.equal(isWithheld("http://127.0.0.1:1", "http://127.0.0.1:2"), false);
});

test("a URL that gets no token is asked without the user", async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  await enableAuthentication(clientOf(t, etcd.url));
  const options = { endpoints: [etcd.url], ...PATIENT, user: { name: "root", password: "secret" } };
  assert.equal((await gatherFacts(options, [], () => true)).listProblem, null);
  assert.match((await gatherFacts(options, [], () => false)).listProblem!, /no user is logged in/);
});
