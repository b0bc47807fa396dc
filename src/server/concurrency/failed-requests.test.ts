/**
 * A lock or a campaign takes several requests. These tests fail or delay one of them while lease 1
 * is the owner.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { AuthError } from "../auth/errors.ts";
import type { CallContext } from "../member/contract.ts";
import { RequestError } from "../member/errors.ts";
import { bytesOf } from "../member/test-support/fixture.ts";
import type { MemberCalls } from "./requests.ts";
import { concurrencyFixture, PendingCall, withOverrides } from "./test-support/fixture.ts";

const name = bytesOf("n");

interface Hooks {
  beforeTxn?: (context: CallContext | undefined) => Promise<void> | undefined;
  afterTxn?: () => Promise<void>;
  /** Receives the newest watch. */
  receiver?: Parameters<MemberCalls["watches"]["open"]>[0];
}

async function withOwner(t: TestContext) {
  const hooks: Hooks = {};
  const fixture = await concurrencyFixture(t, (member) =>
    withOverrides(member, {
      writes: {
        deleteRange: (...args) => member.writes.deleteRange(...args),
        txn: async (request, context) => {
          await hooks.beforeTxn?.(context);
          const response = await member.writes.txn(request, context);
          await hooks.afterTxn?.();
          return response;
        },
      },
      watches: {
        open: (receiver, ...rest) => {
          hooks.receiver = receiver;
          return member.watches.open(receiver, ...rest);
        },
      },
    }),
  );
  const start = async (
    run: (context: CallContext) => Promise<unknown>,
  ): Promise<PendingCall<unknown>> => {
    const call = new PendingCall(run);
    await fixture.settled();
    return call;
  };
  const lock = (lease: bigint) => start((context) => fixture.locks.lock({ name, lease }, context));
  const campaign = (lease: bigint) =>
    start((context) => fixture.elections.campaign({ name, lease, value: bytesOf("v") }, context));
  /**
   * Starts a lock whose first request is applied, but answered only after the returned function has
   * canceled the call.
   */
  const slowLock = async (lease: bigint): Promise<() => Promise<void>> => {
    const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
    hooks.afterTxn = () => answered;
    const call = await lock(lease);
    delete hooks.afterTxn;
    return () => {
      call.cancel();
      answer();
      return fixture.settled();
    };
  };
  for (const lease of [1n, 2n, 3n]) await fixture.lease(lease);
  await campaign(1n);
  return { ...fixture, hooks, lock, campaign, slowLock };
}

test("a campaign whose key was deleted fails when no older key is left, and does not queue again", async (t) => {
  const { campaign, deleteKey, revoke, settled, keys } = await withOwner(t);
  const second = await campaign(2n);
  await deleteKey("n/2");
  await revoke(1n);
  await settled();
  assert.deepEqual([second.state, await keys()], ["ELECTION_NOT_LEADER", []]);
});

test("a lock that is given up before its first response keeps a key that has become first meanwhile", async (t) => {
  const { slowLock, lock, revoke } = await withOwner(t);
  const giveUp = await slowLock(2n);
  const third = await lock(3n);
  await revoke(1n); // from here on, a member of etcd grants the key to a repeat without writing it
  await giveUp();
  assert.equal(third.state, "waiting");
});

test("a lock that is given up before its first response leaves the key of a waiting call alone", async (t) => {
  const { slowLock, lock, revoke, settled } = await withOwner(t);
  const waiting = await lock(2n);
  const giveUp = await slowLock(2n);
  await giveUp();
  await revoke(1n);
  await settled();
  assert.equal(waiting.state, "answered");
});

test("the owner's key keeps its value when the owner locks it", async (t) => {
  const { lock, keys } = await withOwner(t);
  assert.equal((await lock(1n)).state, "answered");
  assert.deepEqual(await keys(), ["n/1=v"]);
});

test("a candidate that loses its permission while it waits leaves the queue", async (t) => {
  const { hooks, campaign, settled, keys } = await withOwner(t);
  const second = await campaign(2n);
  const refusal = new AuthError("AUTH_PERMISSION_DENIED", "the role was revoked");
  hooks.beforeTxn = (context) => (context?.isMember === true ? undefined : Promise.reject(refusal));
  hooks.receiver!.onNotice({
    revision: 1,
    watchId: 0,
    created: false,
    canceled: true,
    compactRevision: 0,
    rejection: refusal,
  });
  await settled();
  assert.deepEqual([second.state, await keys()], ["AUTH_PERMISSION_DENIED", ["n/1=v"]]);
});

test("a candidate whose wait fails for lack of a leader keeps its place", async (t) => {
  const { hooks, campaign, settled, keys } = await withOwner(t);
  const second = await campaign(2n);
  hooks.receiver!.onEnd(new RequestError("SERVER_NO_LEADER", "no leader"));
  await settled();
  assert.deepEqual([second.state, await keys()], ["SERVER_NO_LEADER", ["n/1=v", "n/2=v"]]);
});
