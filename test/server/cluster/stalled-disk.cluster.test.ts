/**
 * Members whose writes hang, by `strace`. `sim/cluster/stalls.long.test.ts` has more cases, and
 * checks the times.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { asReference, reference, skipReason, walnut } from "../../support/binaries.ts";
import { Cluster, type ClusterMember, eventually } from "../../support/cluster.ts";
import { whileDiskHangs } from "../../support/hung-disk.ts";
import { TestServers } from "../../support/servers.ts";
import { skipWithout } from "../../support/tools.ts";

const skip = skipReason() || skipWithout("strace", "strace");
const WITHIN_MS = 30_000;
const TTL_SECONDS = 6;

/** Repeats a call until the test ends. Errors do not matter: the test checks the outcome. */
function repeat(t: TestContext, pauseMs: number, call: () => Promise<unknown>): void {
  const run = async (): Promise<void> => {
    while (!t.signal.aborted) {
      await call()
        .then(ignore, ignore)
        .then(async () => sleep(pauseMs));
    }
  };
  void run();
}

const ignore = (): void => undefined;

async function post(
  { address }: ClusterMember,
  path: string,
  request: object,
): Promise<Record<string, unknown>> {
  const response = await fetch(`http://${address}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(request),
  });
  return (await response.json()) as Record<string, unknown>;
}

/**
 * Keeps a lease alive through a member. @returns a function that waits for a renewal more than a
 * TTL after its call
 */
async function holdLease(t: TestContext, member: ClusterMember): Promise<() => Promise<void>> {
  const { ID } = await post(member, "lease/grant", { TTL: TTL_SECONDS });
  let renewals = 0;
  let isLost = false;
  repeat(t, 500, async () => {
    const { result } = (await post(member, "lease/keepalive", { ID })) as {
      result?: { TTL?: string };
    };
    if (result === undefined) return;
    if (result.TTL === undefined) isLost = true;
    else renewals++;
  });
  return async () => {
    const wanted = renewals + 2 * (TTL_SECONDS + 2);
    await eventually(`renewals through ${member.name}`, 2 * WITHIN_MS, () => {
      assert.ok(!isLost, `the lease that was renewed through ${member.name} has expired`);
      return Promise.resolve(renewals >= wanted ? true : `${wanted - renewals} are missing`);
    });
  };
}

async function get({ address }: ClusterMember, path: string): Promise<string> {
  const response = await fetch(`http://${address}${path}`, {
    signal: AbortSignal.timeout(WITHIN_MS),
  });
  return `${response.status} ${await response.text()}`;
}

async function readinessBecomes(member: ClusterMember, expected: RegExp): Promise<void> {
  await eventually(`/readyz to match ${expected}`, WITHIN_MS, async () => {
    const answer = await get(member, "/readyz");
    return expected.test(answer) ? true : answer;
  });
}

const NOT_READY = /^503 .*\[-\]linearizable_read failed: walnut: the disk is stalled/s;

/** Does not compare terms: a member reports that of its last applied entry. */
async function isReplaced(cluster: Cluster, stalled: ClusterMember): Promise<void> {
  await eventually("another leader", WITHIN_MS, async () => {
    const leaders = await Promise.all(
      cluster.members.map(async (member) => (await member.status()).leader),
    );
    return leaders.every((id) => id !== 0n && id !== stalled.id)
      ? true
      : `the leaders are ${leaders.join(", ")}`;
  });
}

test(
  "a leader whose disk hangs hands over, says so, and leases live on every member",
  { skip },
  async (t) => {
    const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut(), walnut()]);
    const stalled = await cluster.leader();
    const [follower] = cluster.others(stalled) as [ClusterMember];
    const leases = [await holdLease(t, follower), await holdLease(t, stalled)];
    const watch = stalled.client.watch({ hasleader: "true" });
    watch.create({ key: Buffer.from("watched") });
    await watch.count(1);
    repeat(t, 50, async () => follower.client.put("key", "value"));

    await whileDiskHangs(stalled, async () => {
      const leasesLive = Promise.all(leases.map(async (outlivesTtl) => outlivesTtl()));
      await Promise.all([
        leasesLive,
        isReplaced(cluster, stalled),
        readinessBecomes(stalled, NOT_READY),
      ]);
      assert.match(await get(stalled, "/livez"), /^200/);
      assert.match(await get(stalled, "/metrics"), /^etcd_server_is_leader 0$/m);
      assert.equal(await watch.end(), "14 etcdserver: no leader");
      assert.ok(stalled.server.log.some((line) => line.includes("the disk is stalled")));
    });

    await readinessBecomes(stalled, /^200/);
    await cluster.caughtUp(stalled);
  },
);

test(
  "a single member whose disk hangs under one put at a time still answers",
  { skip },
  async (t) => {
    const [member] = (await Cluster.start(TestServers.for(t), [walnut()])).members as [
      ClusterMember,
    ];
    for (let i = 0; i < 10; i++) await member.client.put("key", "value");
    repeat(t, 50, async () => member.client.put("key", "value"));
    await whileDiskHangs(member, async () => {
      await readinessBecomes(member, NOT_READY);
      assert.match(await get(member, "/livez"), /^200/);
    });
  },
);

test(
  "a leader whose db hangs and fills the thread pool hands over to etcd",
  { skip },
  async (t) => {
    const onePoolThread = {
      ...asReference(walnut()),
      env: { ...asReference(walnut()).env, UV_THREADPOOL_SIZE: "1" },
    };
    const cluster = await Cluster.start(TestServers.for(t), [
      onePoolThread,
      reference(),
      reference(),
    ]);
    const [stalled, follower] = cluster.members as [ClusterMember, ClusterMember];
    await cluster.moveLeader(stalled);
    repeat(t, 50, async () => follower.client.put("key", "value"));
    const check = async (): Promise<void> => {
      await readinessBecomes(stalled, NOT_READY);
      await isReplaced(cluster, stalled);
      assert.match(
        await get(stalled, "/metrics"),
        /^etcd_server_is_leader 0$/m,
        "compressed without the pool",
      );
      // It now reports its wait in its heartbeat responses, which the etcd that leads must accept.
      await follower.client.put("key", "value");
    };
    await whileDiskHangs(
      stalled,
      check,
      join(stalled.memberConfig.dataDir, "member", "snap", "db"),
    );
    await readinessBecomes(stalled, /^200/);
  },
);
