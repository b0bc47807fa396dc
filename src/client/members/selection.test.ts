/**
 * The client moves on from members that cannot serve. `test/embedding/client-failover.long.test.ts`
 * has real members.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  PutRequest,
  RangeRequest,
  TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import { WatchCreateRequest } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { until } from "../../base/test-support/until.ts";
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import {
  type Behaviour,
  clientOf,
  FakeMember,
  MEMBER_ID,
  pair,
} from "../test-support/fake-member.ts";

const key = Uint8Array.of(1);
const RANGE = RangeRequest.create({ key });
const PUT = PutRequest.create({ key });
const { unavailable, unknown, failedPrecondition, dataLoss } = GrpcStatus;
const NO_LEADER = new GrpcError(unavailable, "etcdserver: no leader");
const TIMED_OUT = new GrpcError(unavailable, "etcdserver: request timed out");

/** Errors after which a request has had no effect, with the statuses of all versions. */
const REFUSALS = [
  NO_LEADER,
  new GrpcError(unknown, "raft proposal dropped"),
  new GrpcError(unknown, "not a primary lessor"),
  new GrpcError(unknown, "etcdserver: too many requests"),
  new GrpcError(unavailable, "etcdserver: rpc not supported for learner"),
  new GrpcError(failedPrecondition, "etcdserver: rpc not supported for learner"),
  new GrpcError(failedPrecondition, "etcdserver: not capable"),
];
const INTERRUPTIONS = [
  TIMED_OUT,
  new GrpcError(unavailable, "etcdserver: server stopped"),
  new GrpcError(unavailable, "etcdserver: leader changed"),
  new GrpcError(unknown, "context canceled"),
];

const nameOf = (behaviour: Behaviour): string =>
  behaviour instanceof GrpcError
    ? `fails with ${behaviour.status} ${behaviour.text}`
    : String(behaviour);

// The cases mostly wait, so they do that together.
test("failover", { concurrency: 6 }, async (all) => {
  const cases: Promise<void>[] = [];
  const add: (...args: [string, (t: typeof all) => Promise<void>]) => void = (title, run) =>
    void cases.push(all.test(title, run));

  for (const behaviour of [...REFUSALS, ...INTERRUPTIONS, "hangs"] as const) {
    add(`reads, watches and renewals leave a member that ${nameOf(behaviour)}`, async (t) => {
      const [reads, watches, renewals] = [await pair(t), await pair(t), await pair(t)];
      for (const { first } of [reads, watches, renewals]) first.behave = () => behaviour;
      void watches.client.watch(WatchCreateRequest.create({ key })).answers().next();
      const renewing = renewals.client.leaseKeepAlive(1n);
      await Promise.all([
        reads.client.range(RANGE),
        renewing.next(),
        until(() => watches.second.count("Watch") > 0),
      ]);
      await renewing.return(undefined);
      assert.deepEqual(
        [reads.second.received, renewals.second.received],
        [["Range"], ["LeaseKeepAlive"]],
      );
    });

    add(
      `the first write of a client is not sent to a member that ${nameOf(behaviour)}`,
      async (t) => {
        const [failing, healthy] = [await FakeMember.start(t), await FakeMember.start(t)];
        failing.behave = () => behaviour;
        await clientOf(t, [failing, healthy]).put(PUT);
        assert.deepEqual([failing.received, healthy.received], [[], ["Put"]]);
      },
    );
  }

  for (const error of REFUSALS) {
    add(`a write is sent to another member if the first ${nameOf(error)}`, async (t) => {
      const { client, first, second } = await pair(t);
      first.behave = () => error;
      await client.put(PUT);
      assert.deepEqual(second.received, ["Put"]);
    });
  }

  for (const error of [...INTERRUPTIONS, new GrpcError(dataLoss, "etcdserver: corrupt cluster")]) {
    add(
      `a write is not sent again if its member ${nameOf(error)}; the next one goes to another`,
      async (t) => {
        const { client, first, second } = await pair(t);
        first.behave = () => error;
        await assert.rejects(client.put(PUT), { text: error.text });
        assert.deepEqual([first.received, second.received], [["Put"], []]);
        await client.put(PUT);
        assert.deepEqual([first.received, second.received], [["Put"], ["Put"]]);
      },
    );
  }

  add(
    "of the calls at a member that hangs, reads and idempotent writes move, and other writes stay",
    async (t) => {
      const { client, first, second } = await pair(t);
      first.behave = () => "hangs";
      const stop = new AbortController();
      const writing = TxnRequest.create({
        failure: [{ request: { $case: "requestPut", value: PUT } }],
      });
      const reading = TxnRequest.create({
        success: [{ request: { $case: "requestRange", value: RANGE } }],
      });
      const staying = [
        client.put(PUT, { signal: stop.signal }),
        client.txn(writing, { signal: stop.signal }),
      ];
      await Promise.all([client.txn(reading), client.put(PUT, { idempotent: true })]);
      stop.abort(new Error("enough"));
      await Promise.all(staying.map((call) => assert.rejects(call, /enough/)));
      assert.deepEqual([first.received.length, second.received.toSorted()], [4, ["Put", "Txn"]]);
    },
  );

  add(
    "a write requires a leader, so that a member without one rejects it instead of holding it",
    async (t) => {
      const { client, first, second } = await pair(t);
      first.behave = (_name, call) => (call.metadata("hasleader") === "true" ? NO_LEADER : "hangs");
      await client.put(PUT);
      assert.deepEqual(second.received, ["Put"]);
    },
  );

  add(
    "a write waits for an election; reads that need no leader are served meanwhile",
    async (t) => {
      const { client, first, second } = await pair(t);
      for (const member of [first, second]) {
        member.behave = (_name, call) =>
          call.metadata("hasleader") === "true" ? NO_LEADER : "serves";
      }
      const writing = client.put(PUT);
      await until(() => first.count("Put") > 0);
      await client.range({ ...RANGE, serializable: true });
      second.behave = () => "serves";
      await writing;
      assert.deepEqual([first.count("Put"), second.count("Put")], [1, 1]);
    },
  );

  add("without any leader, a write fails as rejected", async (t) => {
    const { client, first, second } = await pair(t);
    for (const member of [first, second]) member.behave = () => NO_LEADER;
    await assert.rejects(client.put(PUT, { timeoutMs: 4_000 }), { text: NO_LEADER.text });
  });

  add("an idempotent write that may have been executed does not fail as rejected", async (t) => {
    const { client, first, second } = await pair(t);
    first.behave = () => TIMED_OUT;
    const rejection = new GrpcError(GrpcStatus.notFound, "etcdserver: requested lease not found");
    second.behave = (name) => (name === "Put" ? rejection : "serves");
    await assert.rejects(client.put(PUT, { idempotent: true }), { text: TIMED_OUT.text });
    assert.deepEqual(second.received, ["Put"]);
  });

  add("a member that passes its probes is left when its calls fail again", async (t) => {
    const { client, first, second } = await pair(t);
    first.behave = (name) => (name === "Put" ? TIMED_OUT : "serves");
    await until(() => client.put(PUT).catch(() => false as const));
    assert.deepEqual(second.received, ["Put"]);
  });

  add(
    "a watch without events leaves a member that hangs, and continues at its revision",
    async (t) => {
      const { client, first, second } = await pair(t);
      let confirmations = 0;
      const observer = {
        connected: () => {
          confirmations++;
        },
        disconnected: () => undefined,
      };
      void client.watch(WatchCreateRequest.create({ key }), observer).answers().next();
      await until(() => confirmations === 1);
      first.behave = () => "hangs";
      await until(() => confirmations === 2 && first.streams.size === 0);
      assert.deepEqual(second.watchedFrom, [42]);
    },
  );

  for (const error of [`memberID:${MEMBER_ID} alarm:CORRUPT `, "walnut: the disk is stalled"]) {
    add(`a member whose status says "${error}" gets no calls`, async (t) => {
      const [failing, healthy] = [await FakeMember.start(t), await FakeMember.start(t)];
      failing.errors = [error];
      healthy.errors = [
        `memberID:${MEMBER_ID}1 alarm:CORRUPT `,
        `memberID:${MEMBER_ID} alarm:NOSPACE `,
      ];
      await clientOf(t, [failing, healthy]).put(PUT);
      assert.deepEqual([failing.received, healthy.received], [[], ["Put"]]);
    });
  }

  add("a member that denies the probe serves", async (t) => {
    const [failing, healthy] = [await FakeMember.start(t), await FakeMember.start(t)];
    failing.behave = () => NO_LEADER;
    const denial = new GrpcError(GrpcStatus.invalidArgument, "etcdserver: user name is empty");
    healthy.behave = (name) => (name === "probe" ? denial : "serves");
    await clientOf(t, [failing, healthy], { user: { name: "ada", password: "x" } }).put(PUT);
    assert.deepEqual(healthy.received, ["Authenticate", "Put"]);
  });

  add("a client with one member sends no probes", async (t) => {
    const member = await FakeMember.start(t);
    await clientOf(t, [member, member]).put(PUT);
    assert.equal(member.probes, 0);
  });

  add(
    "renewals continue with a new token, and the end of their stream is not that of the lease",
    async (t) => {
      const member = await FakeMember.start(t);
      const renewing = clientOf(t, [member], {
        user: { name: "ada", password: "x" },
      }).leaseKeepAlive(1n);
      await renewing.next();
      const expired = new GrpcError(GrpcStatus.unauthenticated, "etcdserver: invalid auth token");
      for (const stream of member.streams) stream.end(expired);
      assert.equal((await renewing.next()).done, false);
      assert.equal(member.count("Authenticate"), 2);
      for (const stream of member.streams) stream.end();
      await assert.rejects(renewing.next(), { status: unavailable });
    },
  );

  add("close and a signal end the calls that wait for a member", async (t) => {
    const members = [await FakeMember.start(t), await FakeMember.start(t)];
    for (const member of members) member.behave = () => "hangs";
    const client = clientOf(t, members);
    const stop = new AbortController();
    const aborted = assert.rejects(client.put(PUT, { signal: stop.signal }), /enough/);
    const closed = assert.rejects(client.put(PUT), /the client connection is closing/);
    await until(() => members.some(({ probes }) => probes > 0));
    stop.abort(new Error("enough"));
    await aborted;
    client.close();
    await closed;
  });

  await Promise.all(cases);
});
