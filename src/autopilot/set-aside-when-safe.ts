/**
 * When a member cannot start with its files, autopilot moves them aside (`set-aside.ts`), so that
 * it can start empty. It does so only once that loses nothing. This file does the I/O for
 * `decideSetAside`: it asks the other members until that function agrees, or until a person
 * decides.
 */
import { layoutOf } from "../storage/data-directory/layout.ts";
import { decideSetAside, forkedAmong } from "./decide-set-aside.ts";
import { noteGivenUp, yieldBackup } from "./history/given-up.ts";
import { consistentIndexOfFiles, historyOfFiles } from "./history/own-history.ts";
import { maybeOtherHistory } from "./history/other-history.ts";
import { countInFiles } from "./history/write-counts.ts";
import type { Wait } from "./journal.ts";
import { obeyDecision, waitWithCounts } from "./members/conflicts.ts";
import { GIVEN_UP, type SetAsidePlan } from "./next-start.ts";
import type { Run } from "./run.ts";
import { listDirectoriesAside, nextSuffix, setAside } from "./set-aside.ts";

/**
 * Resolves when the member may start: without its files, or with them if they turn out to be
 * usable.
 *
 * @throws DiskError, or the cause of the run's end
 */
export async function setAsideWhenSafe(run: Run, unusable: SetAsidePlan): Promise<void> {
  const { platform, options, journal, orders } = run.context;
  const { disk, clock } = platform;
  const part = unusable.cause === "damaged" ? "repair" : "members";

  // 1. Wait for the decision. Two causes need no wait: `unused` means that the log has no data, and
  //    `kept` means that a person has already decided.
  const isDecided = unusable.cause === "unused" || unusable.cause === "kept";
  const decided = isDecided ? unusable : await untilDecided(run, part, unusable);
  await orders.withdraw();
  if (decided === undefined) return;

  // 2. If a person has given up this member's data, hand the backup over to the members whose data
  //    stays.
  const layout = layoutOf(options.dataDir, options.walDir);
  const own = decided.cause === "kept" ? await historyOfFiles(platform, options) : undefined;
  if (own !== undefined) await yieldBackup(run, own);

  // 3. Move the files, and record whose history was given up, so that the other members learn of
  //    it.
  const suffix = nextSuffix(
    decided.cause,
    clock.wallNow(),
    await listDirectoriesAside(disk, layout),
  );
  journal.onAction(
    part,
    "set-aside",
    `${decided.finding}; its files are moved to ${layout.memberDir}${suffix}`,
  );
  orders.force = undefined;
  await setAside(disk, layout, suffix);
  if (own !== undefined) await noteGivenUp(disk, layout, suffix, own);
}

/**
 * Asks the other members until it is decided what happens to the files. Returns the reason to move
 * them aside, or undefined if the member keeps them.
 */
async function untilDecided(
  run: Run,
  part: "members" | "repair",
  unusable: SetAsidePlan,
): Promise<SetAsidePlan | undefined> {
  const { platform, options, lists, journal, orders, timing, backup } = run.context;
  const { disk, clock } = platform;
  const { dataDir } = options;
  const layout = layoutOf(dataDir, options.walDir);
  const own = await historyOfFiles(platform, options);
  const countWrites = countInFiles(platform, layout.walDir, own.raises);
  const forkedNames = new Set<string>();
  const known = {
    ...unusable,
    dataDir,
    own,
    forkedNames,
    backupUrl: backup?.url,
    quorumTimeoutMs: timing.givenUpMs,
  };
  const began = clock.now();

  for (;;) {
    // 1. Ask the other listed members to confirm that they have a quorum.
    const others = (await lists.refresh()).addresses.filter(({ name }) => name !== options.name);
    const responses = await run.ask(others, () => ({ id: run.self.process, confirm: true }));
    obeyDecision(run, own, responses);

    // 2. Decide.
    const before = await listDirectoriesAside(disk, layout);
    const facts = {
      ...known,
      responses,
      before,
      wallNow: clock.wallNow(),
      waitedMs: clock.now() - began,
    };
    for (const { name } of forkedAmong(facts)) forkedNames.add(name);
    const decision = decideSetAside(facts);
    if (decision.kind === "set-aside") return unusable;
    if (decision.kind === "start") {
      journal.onAction(
        part,
        "restart",
        "the members that had removed this one have given up their data",
      );
      return undefined;
    }

    // 3. Wait. If members with a diverged log serve clients, count the writes of both sides for the
    //    person who must choose.
    const forked = maybeOtherHistory(own, forkedAmong(facts));
    let wait: Wait = decision;
    if (forked !== undefined) {
      const unappliedWrites = await countWrites(await consistentIndexOfFiles(platform, options));
      wait = await waitWithCounts(run, { ...known, unappliedWrites }, forked, countWrites);
    }
    const chosen = await run.waitOrChoice(part, wait);
    if (chosen === "set-aside") return GIVEN_UP;
    if (chosen === "continue") {
      orders.force = "order";
      return undefined;
    }
  }
}
