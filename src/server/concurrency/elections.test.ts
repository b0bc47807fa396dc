import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../base/errors.ts";
import type { LeaderKey } from "../../base/proto/generated/v3electionpb/election.ts";
import { bytesOf, textOf } from "../member/test-support/fixture.ts";
import { OBSERVER_RESPONSES_QUEUED_MAX } from "./changes.ts";
import {
  type ConcurrencyFixture,
  concurrencyFixture,
  PendingCall,
  withOverrides,
} from "./test-support/fixture.ts";

const NAME = bytesOf("e");

class DeniedError extends CodedError<string> {
  override readonly name = "DeniedError";
}
type CampaignResult = Awaited<ReturnType<ConcurrencyFixture["elections"]["campaign"]>>;

async function startCampaign(
  fixture: ConcurrencyFixture,
  lease: bigint,
  value: string,
): Promise<PendingCall<CampaignResult>> {
  const started = new PendingCall((context) =>
    fixture.elections.campaign({ name: NAME, lease, value: bytesOf(value) }, context),
  );
  await fixture.settled();
  return started;
}

async function campaignInOrder(
  fixture: ConcurrencyFixture,
  leases: readonly bigint[],
): Promise<PendingCall<CampaignResult>[]> {
  const all: PendingCall<CampaignResult>[] = [];
  for (const lease of leases) {
    all.push(await startCampaign(fixture, await fixture.lease(lease), `v${lease}`));
  }
  return all;
}

const statesOf = (all: readonly PendingCall<unknown>[]): string =>
  all.map(({ state }) => state).join(" ");

async function proclaim(
  fixture: ConcurrencyFixture,
  leader: LeaderKey | undefined,
  value: string,
): Promise<string> {
  const started = new PendingCall((context) =>
    fixture.elections.proclaim(leader, bytesOf(value), context),
  );
  await fixture.settled();
  return started.state;
}

async function leaderValue(fixture: ConcurrencyFixture): Promise<string> {
  const started = new PendingCall((context) => fixture.elections.leader(NAME, context));
  await fixture.settled();
  return started.answer === undefined ? started.state : textOf(started.answer.kv.value);
}

/** An observer, and what it has seen. */
class Observer {
  readonly seen: string[] = [];
  readonly started: PendingCall<void>;
  /** Whether it reads. */
  open = true;
  #wake: () => void = () => undefined;

  constructor({ elections }: ConcurrencyFixture, requiresLeader = false) {
    this.started = new PendingCall(async (context) => {
      for await (const { header, kv } of elections.observe(NAME, context, requiresLeader)) {
        this.seen.push(`${textOf(kv.value)}@${header.revision}`);
        while (!this.open) {
          const woken = Promise.withResolvers<void>();
          this.#wake = woken.resolve;
          await woken.promise;
        }
      }
    });
  }

  read(): void {
    this.open = true;
    this.#wake();
  }
}

test("the oldest candidate leads and publishes a value; the next one follows it", async (t) => {
  const fixture = await concurrencyFixture(t);
  assert.equal(await leaderValue(fixture), "ELECTION_NO_LEADER");
  const [first, second] = await campaignInOrder(fixture, [9n, 1n]);
  assert.equal(statesOf([first!, second!]), "answered waiting");
  const { leader, header } = first!.answer!;
  assert.deepEqual([textOf(leader.key), leader.lease, leader.rev], ["e/9", 9n, header.revision]);
  assert.equal(await proclaim(fixture, leader, "changed"), "answered");
  assert.equal(await leaderValue(fixture), "changed");
  await fixture.revoke(9n);
  await fixture.settled();
  assert.equal(second!.state, "answered");
  assert.equal(await leaderValue(fixture), "v1");
  assert.equal(await proclaim(fixture, leader, "late"), "ELECTION_NOT_LEADER");
  assert.equal(await proclaim(fixture, undefined, "nobody"), "ELECTION_LEADER_MISSING");
});

test("a candidate whose lease has ended is not told that it leads; the next one is", async (t) => {
  const fixture = await concurrencyFixture(t);
  const [, second, third] = await campaignInOrder(fixture, [1n, 2n, 3n]);
  await fixture.revoke(2n);
  await fixture.revoke(1n);
  await fixture.settled();
  assert.equal(statesOf([second!, third!]), "ELECTION_NOT_LEADER answered");
  assert.equal((await startCampaign(fixture, 2n, "again")).state, "LEASE_NOT_FOUND");
});

test("resigning for a leader that was replaced has no effect", async (t) => {
  const fixture = await concurrencyFixture(t);
  const [first] = await campaignInOrder(fixture, [1n]);
  const { leader } = first!.answer!;
  const resigned = new PendingCall((context) => fixture.elections.resign(leader, context));
  await fixture.settled();
  assert.equal(resigned.state, "answered");
  const again = await startCampaign(fixture, 1n, "again");
  const late = new PendingCall((context) => fixture.elections.resign(leader, context));
  await fixture.settled();
  assert.equal(statesOf([again, late]), "answered answered");
  assert.deepEqual(await fixture.keys(), ["e/1=again"]);
});

test("a resignation without a lease does not grant one", async (t) => {
  const fixture = await concurrencyFixture(t);
  const [first] = await campaignInOrder(fixture, [1n]);
  const resigned = new PendingCall((context) =>
    fixture.elections.resign({ ...first!.answer!.leader, lease: 0n }, context),
  );
  await fixture.settled();
  assert.equal(resigned.state, "answered");
  assert.deepEqual([...(await fixture.member.leases.leaseLeases()).ids], [1n]);
});

test("campaigning again changes the value and keeps the place; a canceled candidate resigns", async (t) => {
  const fixture = await concurrencyFixture(t);
  const [, second, third] = await campaignInOrder(fixture, [1n, 2n, 3n]);
  const again = await startCampaign(fixture, 2n, "other");
  assert.deepEqual(await fixture.keys(), ["e/1=v1", "e/2=other", "e/3=v3"]);
  third!.cancel();
  await fixture.settled();
  assert.deepEqual(await fixture.keys(), ["e/1=v1", "e/2=other"]);
  await fixture.revoke(1n);
  await fixture.settled();
  assert.equal(statesOf([second!, again, third!]), "answered answered SERVER_CANCELED");
});

test("an observer gets every value of every leader, and ends with its caller", async (t) => {
  const fixture = await concurrencyFixture(t);
  const observer = new Observer(fixture);
  await fixture.settled();
  const [first] = await campaignInOrder(fixture, [1n, 2n]);
  await proclaim(fixture, first!.answer!.leader, "b");
  await proclaim(fixture, first!.answer!.leader, "c");
  await fixture.revoke(1n);
  await fixture.settled();
  await fixture.revoke(2n);
  await fixture.settled();
  await campaignInOrder(fixture, [3n]);
  assert.deepEqual(observer.seen, ["v1@2", "b@4", "c@5", "v2@6", "v3@8"]);
  observer.started.cancel();
  await fixture.settled();
  assert.equal(observer.started.state, "SERVER_CANCELED");
});

test("an observer that does not read blocks nobody and misses nothing", async (t) => {
  const fixture = await concurrencyFixture(t);
  const [first] = await campaignInOrder(fixture, [1n]);
  const observer = new Observer(fixture);
  observer.open = false;
  await fixture.settled();
  const values = Array.from({ length: 3 * OBSERVER_RESPONSES_QUEUED_MAX }, (_, i) => `w${i}`);
  for (const value of values) {
    assert.equal(await proclaim(fixture, first!.answer!.leader, value), "answered");
  }
  assert.equal(observer.seen.length, 1);
  observer.read();
  await fixture.settled();
  assert.deepEqual(
    observer.seen.map((seen) => seen.split("@")[0]),
    ["v1", ...values],
  );
  observer.started.cancel();
  await fixture.settled();
});

test("observers fail when the member stops; without permission to read, they end without an error", async (t) => {
  let denied = true;
  const fixture = await concurrencyFixture(t, (member) =>
    withOverrides(member, {
      reads: {
        range: async (request, context) => {
          if (denied) throw new DeniedError("AUTH_PERMISSION_DENIED", "permission denied");
          return member.reads.range(request, context);
        },
      },
    }),
  );
  const kept = new Observer(fixture);
  await fixture.settled();
  assert.equal(kept.started.state, "answered");
  denied = false;
  const [first, second] = [new Observer(fixture), new Observer(fixture)];
  await fixture.settled();
  const [leader] = await campaignInOrder(fixture, [1n]);
  await fixture.settled();
  assert.equal(statesOf([first.started, second.started, leader!]), "waiting waiting answered");
  await fixture.stop();
  assert.equal(statesOf([first.started, second.started]), "SERVER_STOPPED SERVER_STOPPED");
});
