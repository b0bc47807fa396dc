/**
 * Automatic compaction, downgrades, alarms, limits and changes of members behave as in etcd, with
 * the same responses and messages.
 */
import assert from "node:assert/strict";
import test from "node:test";
import {
  asReference,
  etcd,
  skipReason,
  underTest,
  type ServerBinary,
} from "../../support/binaries.ts";
import { type EtcdClient, type Method, METHODS } from "../../support/client.ts";
import { all, eventually } from "../../support/cluster.ts";
import { decode, encode, type Message } from "../../support/messages.ts";
import { runToEnd, type Server, TestServers } from "../../support/servers.ts";

const WITHIN_MS = 60_000;

/**
 * Runs a scenario on etcd and on the server under test, at the same time. Both must return the same
 * result.
 */
async function compareWithEtcd<Result>(
  testServers: TestServers,
  flags: readonly string[],
  scenario: (server: Server, binary: ServerBinary) => Promise<Result>,
): Promise<void> {
  const outcomeOn = async (binary: ServerBinary): Promise<Result> => {
    const server = await testServers.start(binary, await testServers.memberConfig(), { flags });
    const result = await scenario(server, binary);
    if (server.running) await server.stop();
    return result;
  };
  const [expected, found] = await all([
    outcomeOn(etcd("newest")),
    outcomeOn(asReference(underTest())),
  ]);
  assert.deepEqual(found, expected);
}

/** Makes a call and returns its error or its response, without IDs, terms and sizes. */
async function outcome(
  client: EtcdClient,
  method: Method,
  request: Message,
  deadlineMs?: number,
): Promise<unknown> {
  const { path, request: requestName, response } = METHODS[method];
  const answer = await client.send(path, encode(requestName, request), deadlineMs);
  if (answer.kind === "error") return `${answer.code} ${answer.text}`;
  const { header, alarms, ...rest } = decode(response, answer.bytes);
  const { revision } = (header ?? {}) as Message;
  const active = (alarms as readonly Message[] | undefined)?.map(({ alarm }) => alarm);
  return { ...rest, revision, ...(active === undefined ? {} : { alarms: active }) };
}

const bytes = (text: string): Uint8Array => Buffer.from(text);
const put = (key: string, value = "v"): Message => ({ key: bytes(key), value: bytes(value) });

/** Log entries with a message. */
function logEntries(server: Server, message: string): readonly Record<string, unknown>[] {
  return server.log
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as Record<string, unknown>)
    .filter(({ msg }) => msg === message);
}

test(
  "the history is compacted automatically, and logged as in etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    await compareWithEtcd(testServers, ["--auto-compaction-retention=2s"], async (server) => {
      const { client } = server;
      for (let i = 0; i < 20; i++) await client.put("a", String(i));
      const compacted = await eventually("a compaction", WITHIN_MS, async () => {
        const { compactRevision } = await client.hashKV();
        return compactRevision >= 21
          ? compactRevision
          : `the compact revision is ${compactRevision}`;
      });
      const done = await eventually("its log entry", WITHIN_MS, () =>
        Promise.resolve(
          logEntries(server, "completed auto periodic compaction").at(-1) ?? "it is missing",
        ),
      );
      const started = logEntries(server, "starting auto periodic compaction").at(-1)!;
      const now = await client.revision();
      const fieldsOf = ({
        level,
        ts: _ts,
        caller: _caller,
        ...fields
      }: Record<string, unknown>): unknown => [level, ...Object.keys(fields)];
      return {
        compacted,
        now,
        started: fieldsOf(started),
        done: fieldsOf(done),
        period: done["compact-period"],
      };
    });
  },
);

test(
  "a server with --auto-compaction-mode=revision starts, and compacts nothing in the first minutes",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    // Both servers compact every five minutes, so the test only shows that they accept the flags.
    await compareWithEtcd(
      testServers,
      ["--auto-compaction-mode=revision", "--auto-compaction-retention=1"],
      async ({ client }) => {
        for (let i = 0; i < 3; i++) await client.put("a", String(i));
        return (await client.hashKV()).compactRevision;
      },
    );
  },
);

const VALIDATE = 0;
const ENABLE = 1;
const CANCEL = 2;

/** In this order: some of them enable and cancel a downgrade. */
const DOWNGRADES: readonly Message[] = [
  ...["", "3", "x", "3.4.x", "3.4-rc", "-3.4", "3.4.0.0", " 3.4", "3.4.0-", "3.4.0-a_b"].map(
    (version) => ({
      version,
    }),
  ),
  ...["3.5", "3.3", "3.6.0", "4.4", "2.4.0", "3.5.0"].map((version) => ({ version })),
  ...["3.4", "3.4.0", "3.4.7", "03.04", "3.4.0-rc.1", "3.4.0+build"].map((version) => ({
    version,
  })),
  { action: CANCEL },
  { action: CANCEL, version: "nonsense" },
  { action: ENABLE, version: "3.5" },
  { action: ENABLE, version: "x" },
  { action: 3, version: "3.4" },
  { action: -1, version: "3.4" },
  { action: ENABLE, version: "3.4" },
  { action: VALIDATE, version: "3.4" },
  { action: VALIDATE, version: "3.3" },
  { action: ENABLE, version: "3.4" },
  { action: CANCEL, version: "3.3" },
  { action: CANCEL },
  { action: VALIDATE, version: "3.4" },
];

/**
 * When a downgrade is enabled or canceled, etcd 3.5 applies it but does not answer the call, which
 * times out. Walnut answers it.
 */
async function downgrade(client: EtcdClient, request: Message): Promise<unknown> {
  const result = await outcome(client, "Downgrade", request);
  const isApplied = result === "14 etcdserver: request timed out" || typeof result === "object";
  return isApplied && (request["action"] ?? VALIDATE) !== VALIDATE ? "applied" : result;
}

/** Waits until the cluster version is decided: before that, no downgrade can be enabled. */
async function versionDecided(client: EtcdClient): Promise<void> {
  await eventually("a cluster version", WITHIN_MS, () =>
    outcome(client, "Downgrade", { version: "3.4" }),
  );
}

async function enableDowngrade(client: EtcdClient): Promise<void> {
  await versionDecided(client);
  assert.equal(await downgrade(client, { action: ENABLE, version: "3.4" }), "applied");
}

test(
  "a downgrade is validated, enabled and canceled as in etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    await compareWithEtcd(testServers, [], async ({ client }) => {
      await versionDecided(client);
      const outcomes: unknown[] = [];
      for (const request of DOWNGRADES) outcomes.push([request, await downgrade(client, request)]);
      return outcomes;
    });
  },
);

test(
  "during a downgrade a member serves clients, reports the downgrade to peers, and cannot be restarted",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    await compareWithEtcd(testServers, [], async (server, binary) => {
      const { client, memberConfig } = server;
      await client.put("a", "1");
      await enableDowngrade(client);
      const response = await fetch(`http://127.0.0.1:${memberConfig.peerPort}/downgrade/enabled`);
      const body = await response.text();
      await client.put("a", "2");
      await server.stop();
      const { exit } = await runToEnd(binary, memberConfig);
      return { status: response.status, body, exit };
    });
  },
);

test(
  "after a canceled downgrade, etcd and Walnut can use the data directory in turn",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    for (const binary of [
      asReference(underTest()),
      etcd("newest"),
      asReference(underTest()),
      etcd("newest"),
    ]) {
      const server = await testServers.start(binary, memberConfig);
      await enableDowngrade(server.client);
      assert.equal(await downgrade(server.client, { action: CANCEL }), "applied");
      await server.client.put("a", binary.name);
      await server.stop();
    }
  },
);

const NOSPACE = 1;
const CORRUPT = 2;
const ACTIVATE = 1;
const DEACTIVATE = 2;

const one = (operation: Message): Message => ({ success: [operation] });

/**
 * During NOSPACE etcd applies it up to 3.5.32, and Walnut rejects it like later patches
 * (`src/server/member/answers.test.ts`).
 */
const NESTED_PUT = one({ request_txn: one({ request_put: put("d") }) });

/**
 * All kinds of requests, for a server with an active alarm. Leases have fixed IDs, so that the
 * responses are equal.
 */
const UNDER_ALARM: readonly (readonly [Method, Message])[] = [
  ["Put", put("b")],
  ["Put", { ...put("b"), key: bytes("") }],
  ["Put", { key: bytes("a"), ignore_value: true }],
  ["Txn", one({ request_put: put("c") })],
  ["Txn", one({ request_range: { key: bytes("a") } })],
  ["Txn", one({ request_delete_range: { key: bytes("nothing") } })],
  ["Txn", NESTED_PUT],
  [
    "Txn",
    {
      compare: [{ key: bytes("a"), target: 3, value: bytes("no") }],
      success: [{ request_put: put("e") }],
    },
  ],
  ["Range", { key: bytes("a") }],
  ["Range", { key: bytes("a"), serializable: true }],
  ["LeaseGrant", { TTL: 100, ID: 77 }],
  ["LeaseTimeToLive", { ID: 7 }],
  ["LeaseRevoke", { ID: 8 }],
  ["LeaseRevoke", { ID: 99 }],
  ["DeleteRange", { key: bytes("old") }],
  ["Compact", { revision: 2 }],
  ["Alarm", {}],
  ["Alarm", { alarm: NOSPACE }],
  ["Alarm", { alarm: CORRUPT }],
];

for (const [name, alarm] of [
  ["NOSPACE", NOSPACE],
  ["CORRUPT", CORRUPT],
] as const) {
  test(
    `with the alarm ${name} the same requests are served and rejected as by etcd`,
    { skip: skipReason() },
    async (t) => {
      const testServers = TestServers.for(t);
      await compareWithEtcd(testServers, [], async (server) => {
        const { client } = server;
        await client.put("a", "1");
        await client.put("old", "1");
        for (const ID of [7, 8]) await client.call("LeaseGrant", { TTL: 100, ID });
        const member = (await client.status()).memberId;
        const outcomes: unknown[] = [];
        const call = async (method: Method, request: Message): Promise<void> => {
          outcomes.push([method, withoutTime(await outcome(client, method, request))]);
        };
        await call("Alarm", { action: ACTIVATE, memberID: member, alarm });
        await call("Alarm", { action: ACTIVATE, memberID: member, alarm });
        for (const [method, request] of UNDER_ALARM) {
          if (alarm !== NOSPACE || request !== NESTED_PUT) await call(method, request);
        }
        const health = await fetch(`http://${server.address}/health`);
        outcomes.push(health.status, await health.text());
        await call("Alarm", { action: DEACTIVATE, memberID: 12345, alarm });
        await call("Alarm", { action: DEACTIVATE, memberID: member, alarm });
        await call("Alarm", { action: DEACTIVATE, memberID: member, alarm });
        for (const [method, request] of UNDER_ALARM) await call(method, request);
        await call("Alarm", { action: ACTIVATE, memberID: member });
        // An unknown action is not tested, because it terminates etcd.
        return outcomes;
      });
    },
  );
}

/** Masks the remaining TTL of a lease. */
function withoutTime(result: unknown): unknown {
  return typeof result === "object" && result !== null && "grantedTTL" in result
    ? { ...result, TTL: 0 }
    : result;
}

test(
  "a full db activates the alarm NOSPACE, with etcd's errors; after a compaction and a defragmentation writes succeed again",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const quota = 4 * 1024 * 1024;
    await compareWithEtcd(testServers, [`--quota-backend-bytes=${quota}`], async (server) => {
      const { client } = server;
      const value = "v".repeat(200_000);
      let error: unknown;
      for (let i = 0; error === undefined && i < 200; i++) {
        const result = await outcome(client, "Put", put("big", value));
        if (typeof result === "string") error = result;
      }
      await eventually("the alarm", WITHIN_MS, async () => {
        const result = (await outcome(client, "Alarm", {})) as {
          readonly alarms?: readonly unknown[];
        };
        return result.alarms ?? "none is active";
      });
      const withAlarm = [
        await outcome(client, "Put", put("small")).then(
          (result) => typeof result === "string" && result,
        ),
        await outcome(client, "LeaseGrant", { TTL: 100, ID: 1 }),
        await outcome(client, "Txn", one({ request_put: put("small") })).then(
          (result) => typeof result === "string" && result,
        ),
      ];
      const revision = await client.revision();
      await client.call("Compact", { revision, physical: true });
      await client.call("Defragment", {});
      const member = (await client.status()).memberId;
      await client.call("Alarm", { action: DEACTIVATE, memberID: member, alarm: NOSPACE });
      return { error, withAlarm, again: typeof (await outcome(client, "Put", put("small"))) };
    });
  },
);

/** Requests just below and above `--max-request-bytes=10000` and `--max-txn-ops=4`. */
function requestsAtLimits(): (readonly [Method, Message])[] {
  const puts = (count: number, prefix = "k"): Message[] =>
    Array.from({ length: count }, (_, i) => ({ request_put: put(`${prefix}${i}`) }));
  const compares = (count: number): Message[] =>
    Array.from({ length: count }, (_, i) => ({ key: bytes(`c${i}`), target: 0, version: 0 }));
  const nested = (depth: number): Message =>
    depth === 0 ? one({ request_put: put("n") }) : one({ request_txn: nested(depth - 1) });
  return [
    ["Put", put("a", "v".repeat(9_900))],
    ["Put", put("a", "v".repeat(10_000))],
    ["Put", put("a", "v".repeat(400_000))],
    ["Txn", one({ request_put: put("a", "v".repeat(10_000)) })],
    ["LeaseGrant", { TTL: 100, ID: 1 }],
    ["DeleteRange", { key: bytes("k".repeat(10_000)) }],
    ["Range", { key: bytes("k".repeat(10_000)) }],
    ["Txn", { success: puts(4) }],
    ["Txn", { success: puts(5) }],
    ["Txn", { success: puts(4), failure: puts(5) }],
    ["Txn", { compare: compares(4), success: puts(1) }],
    ["Txn", { compare: compares(5), success: puts(1) }],
    ["Txn", one({ request_txn: { success: puts(3) } })],
    ["Txn", one({ request_txn: { success: puts(4) } })],
    [
      "Txn",
      {
        success: [
          { request_txn: { success: puts(2, "x") } },
          { request_txn: { success: puts(2, "y") } },
        ],
      },
    ],
    [
      "Txn",
      {
        success: [
          { request_txn: { success: puts(3, "x") } },
          { request_txn: { success: puts(2, "y") } },
        ],
      },
    ],
    ...Array.from({ length: 6 }, (_, depth): [Method, Message] => ["Txn", nested(depth)]),
  ];
}

test(
  "requests at the limits on size, operations and nesting get the same answers as from etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    await compareWithEtcd(
      testServers,
      ["--max-request-bytes=10000", "--max-txn-ops=4"],
      async ({ client }) => {
        const outcomes: unknown[] = [];
        for (const [method, request] of requestsAtLimits()) {
          const answer = await outcome(client, method, request);
          outcomes.push([
            method,
            typeof answer === "string" ? answer : (answer as Message)["revision"],
          ]);
        }
        return outcomes;
      },
    );
  },
);

const CHANGED_WITHIN_MS = 20_000;
const peerUrl = (port: number): string => `http://127.0.0.1:${port}`;

/** Changes a cluster of one member. No voter is added: without it the cluster would have no quorum. */
test(
  "in a cluster of one, members are added, updated and removed with the same answers as from etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    await compareWithEtcd(testServers, [], async (server, { family }) => {
      const { client, memberConfig } = server;
      const self = (await client.status()).memberId;
      const outcomes: unknown[] = [];
      const call = async (method: Method, request: Message): Promise<void> => {
        // etcd answers a change before raft has recorded that it is applied. It drops a change that
        // arrives before that, and its caller waits.
        if (family === "etcd") await client.call("Alarm", {}); // goes through the log
        const answer = await outcome(client, method, request, CHANGED_WITHIN_MS);
        // IDs and ports are random.
        outcomes.push([method, typeof answer === "string" ? answer : shapeOf(answer as Message)]);
      };
      await call("MemberAdd", { peerURLs: [] });
      await call("MemberAdd", { peerURLs: ["nonsense"] });
      await call("MemberAdd", { peerURLs: ["http://127.0.0.1"] });
      await call("MemberAdd", { peerURLs: ["ftp://127.0.0.1:1"] });
      await call("MemberAdd", { peerURLs: [peerUrl(memberConfig.peerPort)] });
      await call("MemberAdd", { peerURLs: [peerUrl(memberConfig.peerPort)], isLearner: true });
      const second = (): number => Math.floor(Date.now() / 1_000);
      const began = second();
      await call("MemberAdd", { peerURLs: [peerUrl(1)], isLearner: true });
      // The ID of a member is computed from its URLs and the current second.
      const again = await outcome(client, "MemberAdd", { peerURLs: [peerUrl(1)], isLearner: true });
      const inTheSameSecond = second() === began;
      if (inTheSameSecond || again !== "9 etcdserver: Peer URLs already exists") {
        assert.equal(again, "9 etcdserver: member ID already exist");
      }
      await call("MemberAdd", { peerURLs: [peerUrl(2)], isLearner: true });
      const members = (await client.call("MemberList", {}))["members"] as readonly Message[];
      const learner = members.find(({ isLearner }) => isLearner === true)!["ID"] as bigint;
      await call("MemberList", { linearizable: true });
      await call("MoveLeader", { targetID: learner });
      await call("MemberRemove", { ID: 12345 });
      await call("MemberPromote", { ID: learner });
      await call("MemberPromote", { ID: self });
      await call("MemberPromote", { ID: 12345 });
      await call("MemberUpdate", { ID: learner, peerURLs: [peerUrl(memberConfig.peerPort)] });
      await call("MemberUpdate", { ID: learner, peerURLs: [peerUrl(3)] });
      // The update has made it a voter in the member list, but not in raft.
      await call("MemberPromote", { ID: learner });
      await call("MemberUpdate", { ID: 12345, peerURLs: [peerUrl(3)] });
      await call("MoveLeader", { targetID: 12345 });
      await call("MoveLeader", { targetID: self });
      await call("MemberRemove", { ID: 12345 });
      await call("MemberRemove", { ID: learner });
      await call("MemberRemove", { ID: learner });
      await call("MemberUpdate", { ID: learner, peerURLs: [peerUrl(4)] });
      await call("MemberPromote", { ID: learner });
      return outcomes;
    });
  },
);

function shapeOf({ members, member, ...rest }: Message): unknown {
  const shape = (each: Message): unknown => [
    each["name"],
    (each["peerURLs"] as readonly string[]).length,
    each["isLearner"],
  ];
  const all = (members as readonly Message[] | undefined)
    ?.map(shape)
    .map((each) => JSON.stringify(each));
  return {
    ...rest,
    members: all?.sort(),
    member: member === undefined ? undefined : shape(member as Message),
  };
}
