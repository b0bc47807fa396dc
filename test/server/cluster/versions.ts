/**
 * Tests members of other minor versions, and a removed member that is started again.
 *
 * The older member is real etcd 3.4 (`scripts/install-etcd.sh .cache/etcd bookworm`). Newer members
 * are simulated by their headers: see the requests from members of 3.6 and 4.0 in
 * `hostile-table.ts`.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { asReference, PROJECT, type ServerBinary } from "../../support/binaries.ts";
import { idOf } from "../../support/client.ts";
import { Cluster, versionDecided } from "../../support/cluster.ts";
import type { Message } from "../../support/messages.ts";
import { describeExit } from "../../support/running.ts";
import { peerUrl, runToEnd, TestServers } from "../../support/servers.ts";

export interface VersionScenario {
  readonly title: string;
  readonly run: (testServers: TestServers, binary: ServerBinary) => Promise<string>;
}

/** The cluster did not behave like one of real etcd. */
class VersionError extends Error {}

const ENDS_WITHIN_MS = 30_000;
const OLDER = join(
  process.env["WALNUT_ETCD_DIR"] ?? join(PROJECT, ".cache", "etcd"),
  "bookworm",
  "usr",
  "bin",
  "etcd",
);

/**
 * Why etcd 3.4 cannot run here, for the `skip` option of a test. Where `CI` is set, nothing is
 * skipped.
 */
export function skipWithoutOlder(): string | false {
  if (existsSync(OLDER) || (process.env["CI"] ?? "") !== "") return false;
  return `etcd 3.4 is not installed: run 'scripts/install-etcd.sh .cache/etcd bookworm' (looked for ${OLDER})`;
}

/** Real etcd 3.4. @throws when it is not installed */
export function older(): ServerBinary {
  const { stdout } = spawnSync(OLDER, ["--version"], { encoding: "utf8" });
  const version = /etcd Version: (3\.4\.\S+)/.exec(stdout ?? "")?.[1];
  if (version === undefined) {
    throw new Error(`${OLDER} is not etcd 3.4: run 'scripts/install-etcd.sh .cache/etcd bookworm'`);
  }
  return { name: `etcd-${version}`, family: "etcd", command: [OLDER] };
}

export const SCENARIOS: readonly VersionScenario[] = [
  {
    title: "a member of 3.4 cannot join a cluster of 3.5",
    run: (testServers, binary) => olderJoins(testServers, asReference(binary)),
  },
  {
    title: "a cluster with a member of 3.4 has version 3.4 until that member is upgraded",
    run: (testServers, binary) => upgrade(testServers, asReference(binary)),
  },
  {
    title:
      "a removed member that is started again reports it and exits; the cluster is not disturbed",
    run: removedReturns,
  },
];

async function olderJoins(testServers: TestServers, binary: ServerBinary): Promise<string> {
  const cluster = await Cluster.start(testServers, [binary, binary, binary], {
    flags: ["--strict-reconfig-check=false"],
  });
  const leader = await cluster.leader();
  await versionDecided(leader, "3.5.0");
  await leader.client.put("before", "1");
  const memberConfig = await cluster.memberConfig("older");
  const added = await leader.client.call("MemberAdd", { peerURLs: [peerUrl(memberConfig)] });
  await cluster.settled();
  const { exit, log } = await runToEnd(older(), memberConfig, {
    founding: {
      memberConfigs: [...cluster.members.map((member) => member.memberConfig), memberConfig],
      state: "existing",
    },
    readyWithinMs: ENDS_WITHIN_MS,
  });
  if (exit === "still running" || exit.code === 0) {
    throw new VersionError(
      `the member of 3.4 ${exit === "still running" ? exit : describeExit(exit)}, expected a refusal`,
    );
  }
  await leader.client.call("MemberRemove", { ID: idOf((added["member"] as Message)["ID"]) });
  await checkWritable(cluster);
  return lastWarning(log, /incompatible|version/);
}

async function upgrade(testServers: TestServers, binary: ServerBinary): Promise<string> {
  const allowed = { ...binary, env: { ...binary.env, WALNUT_ALLOW_ETCD_DIFFERENCES: "true" } };
  const cluster = await Cluster.start(testServers, [older(), allowed, allowed]);
  for (const member of cluster.members) await versionDecided(member, "3.4.0");
  for (const member of cluster.members) await member.client.put(`through/${member.name}`, "mixed");
  const [first] = cluster.members;
  await first!.stop();
  await cluster.restart(first!, binary);
  for (const member of cluster.members) await versionDecided(member, "3.5.0");
  await checkWritable(cluster);
  return "3.4.0, then 3.5.0";
}

async function removedReturns(testServers: TestServers, binary: ServerBinary): Promise<string> {
  const cluster = await Cluster.start(testServers, [binary, binary, binary], {
    flags: ["--strict-reconfig-check=false"],
  });
  const leader = await cluster.leader();
  const leaving = cluster.others(leader)[0]!;
  await leader.client.put("before", "1");
  await cluster.settled();
  // It is down when it is removed, so it does not know about it.
  await leaving.kill();
  await leader.client.call("MemberRemove", { ID: leaving.id });
  const before = await leader.status();
  const { exit, log } = await runToEnd(binary, leaving.memberConfig, {
    readyWithinMs: ENDS_WITHIN_MS,
  });
  if (exit === "still running") throw new VersionError("the removed member is still running");
  const after = await leader.status();
  if (after.term !== before.term || after.leader !== before.leader) {
    throw new VersionError(
      `the term changed from ${before.term} to ${after.term} when the removed member was started`,
    );
  }
  await leader.client.put("after", "1");
  return `${describeExit(exit)}: ${lastWarning(log, /removed/)}`;
}

async function checkWritable(cluster: Cluster): Promise<void> {
  for (const member of cluster.running) await member.client.put("writable", member.name);
  await cluster.sameContents("at the end");
}

/** The last warning or error in a log that matches, shortened. */
function lastWarning(log: readonly string[], pattern: RegExp): string {
  const line = log.findLast(
    (each) => pattern.test(each) && /"(warn|error|fatal)"|[A-Z]_[A-Z]/.test(each),
  );
  return (line ?? log.at(-1) ?? "nothing was logged").slice(0, 400);
}

export async function runScenario(
  scenario: VersionScenario,
  binary: ServerBinary,
): Promise<string> {
  return TestServers.with(async (testServers) => scenario.run(testServers, binary));
}
