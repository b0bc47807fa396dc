/** Locks and elections on a real member with a simulated disk and clock. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { settle } from "../../../../sim/clock.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { CodedError } from "../../../base/errors.ts";
import { DeleteRangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CallContext } from "../../member/contract.ts";
import type { Member } from "../../member/member.ts";
import {
  bytesOf,
  rangeRequest,
  startMember,
  stopMember,
  textOf,
  timePassesUntil,
  machineOf,
} from "../../member/test-support/fixture.ts";
import { Elections } from "../elections.ts";
import { Locks } from "../locks.ts";
import type { MemberCalls } from "../requests.ts";

/**
 * Event loop turns after which a single member has finished all work that does not wait for the
 * clock.
 */
const TURNS = 40;

/** A running call and its result. */
export class PendingCall<Answer> {
  readonly #controller = new AbortController();
  answer: Answer | undefined;
  /** "waiting", "answered", or the error code. */
  state = "waiting";

  constructor(run: (context: CallContext) => Promise<Answer>) {
    run({ signal: this.#controller.signal }).then(
      (answer) => {
        this.answer = answer;
        this.state = "answered";
      },
      (error: unknown) => {
        this.state =
          error instanceof CodedError ? String(error.code) : `no coded error: ${String(error)}`;
      },
    );
  }

  cancel(): void {
    this.#controller.abort();
  }
}

export interface ConcurrencyFixture {
  readonly member: Member;
  readonly requests: MemberCalls;
  readonly locks: Locks;
  readonly elections: Elections;
  /** Lets the member finish everything that does not wait for the clock. */
  readonly settled: () => Promise<void>;
  readonly lease: (id: bigint, seconds?: number) => Promise<bigint>;
  readonly revoke: (id: bigint) => Promise<void>;
  readonly deleteKey: (key: string) => Promise<void>;
  /** All keys, each as `key=value`. */
  readonly keys: () => Promise<string[]>;
  readonly timePasses: (ms: number) => Promise<void>;
  readonly stop: () => Promise<void>;
}

/** A member with some parts replaced. */
export const withOverrides = (member: Member, change: Partial<MemberCalls>): MemberCalls => ({
  reads: member.reads,
  writes: member.writes,
  leases: member.leases,
  watches: member.watches,
  requests: member.requests,
  ...change,
});

/** @param change wraps the member for the locks and elections */
export async function concurrencyFixture(
  t: TestContext,
  change: (member: Member) => MemberCalls = (member) => member,
): Promise<ConcurrencyFixture> {
  const running = await startMember(machineOf(new SimDisk()));
  const { member, clock } = running;
  let stopped = false;
  const stop = async (): Promise<void> => {
    if (stopped) return;
    stopped = true;
    await stopMember(running);
  };
  t.after(async () => {
    await stop();
    assert.deepEqual(running.failures, []);
  });
  const settled = async (): Promise<void> => {
    for (let turn = 0; turn < TURNS; turn++) {
      await settle();
      clock.advance(1);
    }
  };
  const requests = change(member);
  return {
    member,
    requests,
    locks: new Locks(requests),
    elections: new Elections(requests),
    settled,
    lease: async (id, seconds = 1_000_000) => {
      await timePassesUntil(running, member.leases.leaseGrant({ ID: id, TTL: seconds }));
      return id;
    },
    revoke: async (id) => {
      await timePassesUntil(running, member.leases.leaseRevoke({ ID: id }));
    },
    deleteKey: async (key) => {
      await timePassesUntil(
        running,
        member.writes.deleteRange({ ...DeleteRangeRequest.create(), key: bytesOf(key) }),
      );
    },
    keys: async () => {
      const { kvs } = await member.reads.range(
        rangeRequest("\0", { rangeEnd: bytesOf("\0"), serializable: true }),
      );
      return kvs.map(({ key, value }) => `${textOf(key)}=${textOf(value)}`);
    },
    timePasses: async (ms) => {
      for (let passed = 0; passed < ms; passed += 100) {
        clock.advance(100);
        await settle();
      }
      await settled();
    },
    stop,
  };
}
