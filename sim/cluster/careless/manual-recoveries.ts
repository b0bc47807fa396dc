/**
 * Recoveries by a person, without autopilot and before the backup is handed over.
 *
 * Each gives up writes that clients have seen, and nothing but the recovery itself can keep their
 * revisions from being used again. So the rule `one-meaning` (`revisions.ts`) applies. A forced
 * survivor must also keep each acknowledged write that its log has (`no-write-lost`).
 */
import type { Host } from "../autopilot/host.ts";
import type { Operator } from "./operator.ts";
import type { ManualRecovery } from "./plan.ts";

export async function recoverManually(operator: Operator, recovery: ManualRecovery): Promise<void> {
  const { stage, oracle } = operator;
  stage.note(`manual recovery: ${recovery}`);
  // The person accepts the loss of writes, so the oracle must not look for them.
  oracle.onSplit();
  if (recovery === "restored-twice") await restoreTwice(operator);
  else await forceSurvivor(operator);
  stage.world.counts.add(`manual recoveries: ${recovery}`);
}

/** The first restored cluster is lost too, and has left no trace in the backup. */
async function restoreTwice(operator: Operator): Promise<void> {
  const { site, stage, backup } = operator;
  const host = site.hosts[0]!;
  for (const restore of ["first", "second"]) {
    operator.mount(site.hosts);
    const isRestored = await backup.restoreOn(host);
    if (!isRestored) stage.world.violated("backup-restores", `the ${restore} restore has failed`);
    await serveAlone(operator, host);
    // A person needs some time to notice that another restore is needed.
    await operator.wait(1_000);
  }
}

/**
 * The survivor crashes right after a write, whose commit its log does not show yet. The majority
 * acknowledges another write, and is then lost.
 */
async function forceSurvivor(operator: Operator): Promise<void> {
  const { site, random, oracle } = operator;
  const survivor = random.pick(site.hosts);
  await writeThroughLeader(operator);
  site.stop([survivor]);
  await writeThroughLeader(operator);
  site.stop();
  oracle.onForcedAlone(survivor);
  survivor.flags = { forceNewCluster: true };
  await serveAlone(operator, survivor);
}

async function serveAlone(operator: Operator, host: Host): Promise<void> {
  host.hasAutopilot = false;
  operator.site.withoutBackup.add(host);
  operator.site.start([host]);
  await writeThroughLeader(operator);
}

/** The client also reads all keys after its write, and reports their revisions to the oracle. */
async function writeThroughLeader({ site, stage, clients }: Operator): Promise<void> {
  const { world } = stage;
  await world.until("a member leads", () => site.leader !== undefined);
  await world.ends("the leader responds to a write", clients.call(site.leader!, true));
}
