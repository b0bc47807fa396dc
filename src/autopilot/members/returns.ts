/**
 * A member that starts with data is _returning_. Its data may be outdated, so autopilot checks the
 * data before the member takes part in raft.
 *
 * This file does the I/O for `decideReturn`: it asks the other members and the backup, and carries
 * out each decision and each `walnut autopilot` command of a person. It repeats that until the
 * member may start, or this start is canceled.
 *
 * To learn whether the backup's owner still runs, a member leaves a question in the backup storage,
 * and waits for the answer (`backup/continuous/owner-check.ts`).
 */
import { BackupError } from "../../backup/service/errors.ts";
import { AT_START, step } from "../../backup/service/ownership.ts";
import { MemberError } from "../../server/member/errors.ts";
import type { Member } from "../../server/member/member.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import {
  isLossNoted,
  maybeLackOfSpace,
  noteLoss,
} from "../../storage/data-directory/revision-bumps.ts";
import { AutopilotError } from "../errors.ts";
import {
  BackupCheck,
  maybeAwaitedIndex,
  STORE_TIMEOUT_MS,
  type BackupFacts,
} from "../history/backup-check.ts";
import type { Notes } from "../../server/notes/notes.ts";
import { historyOfMember } from "../history/own-history.ts";
import { hasOtherHistory, maybeOtherHistory } from "../history/other-history.ts";
import { backupSide, sideText } from "../history/sides.ts";
import { countInMember } from "../history/write-counts.ts";
import { waitFor, type Wait } from "../journal.ts";
import { GIVEN_UP } from "../next-start.ts";
import type { Run } from "../run.ts";
import { maybeHistoryOf, withUnlisted } from "../survey.ts";
import { asksOwner } from "./backup-choices.ts";
import { obeyDecision, waitWithCounts } from "./conflicts.ts";
import { NO_QUORUM } from "./decide-quorum.ts";
import { BACKUP_UNREAD } from "./decide-by-backup.ts";
import { decideReturn } from "./decide-return.ts";
import type { ReturnFacts } from "./return-facts.ts";

const CLUSTER_ALIVE =
  "this member does not continue, because its cluster has a leader, which has responded through the backup. Repair the network between them or, if that is a clone, stop it first";
const SUCCESSOR_ALIVE =
  "this member does not continue, because the cluster that has replaced it runs, and has responded through the backup. Stop this member or, to keep its data, stop that cluster first";

const OWNER_UNHEARD =
  "this member does not continue, because it could not hear whether the backup's cluster still runs. Repair the backup storage, or make sure that this cluster is gone, and run the command again: the member then goes on even without a response";

/**
 * The errors with which the backup storage would also reject every later question to the backup's
 * owner. Asking again cannot help, so they must not block a person's order.
 */
const LASTING_REJECTION_CODES: readonly string[] = ["BACKUP_DENIED", "BACKUP_FULL"];

/**
 * Checks each start with data. One object serves the whole process, because some of its facts must
 * outlast a run.
 */
export class Returns {
  /** Where the backup ended when the last run took entries from it; undefined if that run took none. */
  #caughtUpTo: number | undefined;
  /**
   * Whether the last order was dropped because it was unknown if the backup's owner still runs
   * (`OWNER_UNHEARD`). A person who repeats the order has been warned of that, and is obeyed.
   */
  #hasReportedUnheard = false;

  /**
   * Resolves when the member may take part in raft. If it must start again instead, as after a
   * catch-up or for a forced start, this method ends the run.
   *
   * @throws The cause of the run's end.
   * @throws MemberError `MEMBER_REMOVED`
   * @throws AutopilotError `AUTOPILOT_OUTDATED`, `AUTOPILOT_UNUSED`
   */
  async check(run: Run, member: Member, notes: Notes): Promise<void> {
    const { platform, options, journal, lists, orders, backup: backupService } = run.context;
    const fileFacts = factsOfFiles(run, member, notes);
    const { own, members, isOnlyVoter } = fileFacts;
    // A crash can lose the newest commit index. But nobody can replace the entries of the only
    // voter, so all of them count.
    const lastCommitted = isOnlyVoter ? member.log.last : member.log.committed;
    const countWrites = countInMember(run.context, member.log, own.raises, lastCommitted.index);
    const unappliedWrites = await countWrites(member.observe().consistentIndex);
    const startFacts = { ...fileFacts, caughtUpTo: this.#caughtUpTo, unappliedWrites };

    const backupCheck = backupService && new BackupCheck(run, backupService, member, notes);
    const startedAt = platform.clock.now();
    // `backupFacts` is the result of the last check of the backup. `pendingCount` resolves with the
    // same facts, plus the numbers of writes in the log and in the backup. It is undefined until
    // that count begins.
    let backupFacts: BackupFacts | undefined;
    let pendingCount: Promise<BackupFacts> | undefined;
    // A person's `continue` can tell the member to start without the backup, or without the
    // listed members that do not respond.
    let usesBackup = backupService !== undefined;
    let mayServeAlone = false;
    this.#caughtUpTo = undefined;

    for (;;) {
      // 1. Ask the other members.
      const list = await lists.refresh();
      const responses = await run.ask(withUnlisted(list.addresses, members), () => ({
        id: member.memberId,
      }));
      obeyDecision(run, own, responses);

      // 2. Decide. If the cluster may serve in spite of the backup, decide again without it.
      const { awaitedIndex } = notes.content;
      const waitedMs = platform.clock.now() - startedAt;
      const facts = {
        ...startFacts,
        list,
        responses,
        force: orders.force,
        mayServeAlone,
        awaitedIndex,
        waitedMs,
      };
      let decision = decideReturn({ ...facts, backup: usesBackup ? backupFacts : "none" });
      if (decision.kind === "wait" && mayStartDespiteBackup(facts, notes, backupFacts)) {
        decision = decideReturn({ ...facts, backup: "none" });
        if (decision.kind === "start") await notes.save({ conflict: backupFacts!.tenure });
      }

      // 3. Carry the decision out. Each `break` leads to the next round.
      const wouldForce = orders.force !== undefined && !isOnlyVoter;
      switch (decision.kind) {
        case "removed":
          throw new MemberError("MEMBER_REMOVED", decision.reason);
        case "outdated":
          throw new AutopilotError("AUTOPILOT_OUTDATED", decision.reason);

        case "check-backup":
        case "catch-up": {
          let result: BackupFacts | number;
          if (decision.kind === "check-backup") {
            result = await backupCheck!.compareWithLog(lastCommitted);
          } else {
            result = await backupCheck!.catchUp(backupFacts!, lastCommitted);
          }
          if (typeof result !== "number") {
            // Before a forced start, also ask through the backup storage whether the cluster still
            // runs.
            backupFacts = wouldForce ? await backupCheck!.withOwnerState(result) : result;
            break;
          }
          // The log now ends at the index `result`. Raft learns of the entries at the next start.
          const catchUpText = `the log ended at entry ${own.last.index}; the entries up to ${result} were taken from ${backupFacts!.url}`;
          journal.onAction(
            "members",
            "catch-up",
            `${catchUpText}. ${sideText(backupSide(backupFacts!.end!))}`,
          );
          this.#caughtUpTo = Math.max(result, backupFacts!.end!.index);
          return run.startAgain();
        }

        case "skip-force":
          journal.onAction(
            "members",
            "skip-force",
            `no new cluster is forced, because ${decision.reason}`,
          );
          orders.force = undefined;
          await notes.save({ isForceFlagSpent: options.forceNewCluster });
          break;

        case "wait": {
          const { cause, choices = [] } = decision;
          const newAwaitedIndex = maybeAwaitedIndex(backupFacts);
          if (newAwaitedIndex) await notes.save({ awaitedIndex: newAwaitedIndex });

          // Count the writes that each choice loses before the choices are offered. The rounds go
          // on during a slow count, because the others may elect a leader meanwhile.
          const lacksCounts = backupFacts?.end !== undefined && backupFacts.counts === undefined;
          if (choices.length > 1 && lacksCounts) {
            pendingCount ??= backupCheck!.withWriteCounts(backupFacts!);
            const factsWithCounts = await run.within(STORE_TIMEOUT_MS, pendingCount);
            if (factsWithCounts !== undefined) backupFacts = factsWithCounts;
            break;
          }

          const forkedPeer = cause === "forked" ? maybeOtherHistory(own, responses) : undefined;
          const wait =
            forkedPeer === undefined
              ? decision
              : await waitWithCounts(run, startFacts, forkedPeer, countWrites);
          const orderKind = await run.waitOrChoice("members", wait);
          if (orderKind === "set-aside") return run.startAgain(GIVEN_UP);

          // What `continue` means depends on the wait that it answers.
          if (orderKind === "continue") {
            let objection: string | undefined;
            if (backupCheck !== undefined && asksOwner(cause)) {
              objection = await this.#maybeObjection(backupCheck, cause, backupFacts);
            }
            if (cause === NO_QUORUM) {
              orders.force = "order";
            } else if (objection !== undefined) {
              journal.onAction("members", "drop-order", objection);
            } else {
              if (isOnlyVoter) {
                const isPrepared = await prepareRevisionBump(run, lastCommitted.index);
                if (!isPrepared) break;
              }
              if (cause === BACKUP_UNREAD) usesBackup = false;
              else if (cause === "no-answer") mayServeAlone = true;
              else await handOver(run, notes, own.clusterId, backupFacts);
            }
          }

          // The next round checks the backup anew.
          if (usesBackup) {
            backupFacts = undefined;
            pendingCount = undefined;
          }
          break;
        }

        case "start":
          await noteBackup(run, notes, backupFacts, isOnlyVoter ? own.last.index : undefined);
          journal.onWait("members", undefined);
          // If writes were given up, the revision must be bumped. So restart with a forced start,
          // which makes the bump and does not repeat this check.
          if (isOnlyVoter && (await isLossNoted(platform.disk, layoutOf(options.dataDir)))) {
            run.startAgain({ kind: "force" });
          }
          return;

        case "force":
          if (orders.force === "order") {
            const isPrepared = await prepareRevisionBump(run, lastCommitted.index);
            if (!isPrepared) {
              orders.force = undefined;
              break;
            }
          }
          await noteBackup(run, notes, backupFacts, own.last.index);
          journal.onAction(
            "members",
            "force",
            `this member continues as the only voter, with the entries up to ${own.last.index}`,
          );
          return run.startAgain({ kind: "force" });
      }
    }
  }

  /**
   * Asks through the backup storage whether the backup's owner still runs. Returns why `continue`
   * is not carried out; undefined if it may be.
   *
   * A request that times out does not show that the owner is silent: it may have responded. So the
   * first such order is dropped, and only a repeated order is obeyed.
   */
  async #maybeObjection(
    check: BackupCheck,
    cause: Wait["cause"],
    backupFacts?: BackupFacts,
  ): Promise<string | undefined> {
    const ownerState = await check.awaitOwner(cause === "replaced" ? backupFacts : undefined);
    const isUnheard =
      typeof ownerState !== "string" && !LASTING_REJECTION_CODES.includes(ownerState.code);
    const mustWarn = isUnheard && !this.#hasReportedUnheard;
    this.#hasReportedUnheard = mustWarn;
    if (mustWarn) return OWNER_UNHEARD;
    if (ownerState !== "alive") return undefined;
    return cause === "replaced" ? SUCCESSOR_ALIVE : CLUSTER_ALIVE;
  }
}

/** The facts that stay the same in all rounds of one start. */
type FileFacts = Omit<
  ReturnFacts,
  "list" | "responses" | "force" | "backup" | "caughtUpTo" | "waitedMs"
>;

/**
 * Reads the facts that the member's own files show.
 *
 * @throws AutopilotError `AUTOPILOT_UNUSED` if the log is empty
 */
function factsOfFiles({ self, context }: Run, member: Member, notes: Notes): FileFacts {
  const own = historyOfMember(member, notes);
  if (member.observe().term === 0 && own.last.index === 0) {
    throw new AutopilotError(
      "AUTOPILOT_UNUSED",
      "the first start ended before the log had an entry",
    );
  }
  const { members, hasRemovedAny } = member.steering.loggedMembership();
  const voters = members.filter(({ isLearner }) => !isLearner);
  const isOnlyVoter = voters.length === 1 && voters[0]!.id === member.memberId;
  const formerName = notes.content.name ?? members.find(({ id }) => id === member.memberId)?.name;
  const { options, timing } = context;
  return {
    self,
    formerName,
    dataDir: options.dataDir,
    timing,
    own,
    members,
    hasRemovedAny,
    isOnlyVoter,
  };
}

/**
 * Leaves the note that the member goes on alone without writes that clients may have seen, so that
 * the next start bumps the revision. That needs space for a copy of `db`. Without the space, this
 * function drops the order, and returns false.
 */
async function prepareRevisionBump(
  { context: { platform, options, journal } }: Run,
  committedTo: number,
): Promise<boolean> {
  const { disk } = platform;
  const layout = layoutOf(options.dataDir, options.walDir);
  const spaceShortage = await maybeLackOfSpace(disk, layout);
  if (spaceShortage !== undefined) {
    journal.onAction(
      "members",
      "drop-order",
      `this member does not continue, because ${spaceShortage}`,
    );
    return false;
  }
  await noteLoss(disk, layout, committedTo);
  return true;
}

/**
 * Records in the notes what the check of the backup has shown, just before the member starts. If
 * the backup could not be read, the notes remember that the comparison is still due.
 *
 * @param aloneAfter The index of the last log entry, if the member can commit without any other
 *   member.
 */
async function noteBackup(
  run: Run,
  notes: Notes,
  backupFacts: BackupFacts | undefined,
  aloneAfter: number | undefined,
): Promise<void> {
  if (notes.content.awaitedIndex) await notes.save({ awaitedIndex: undefined });
  if (backupFacts === undefined) return;
  notes.learn(backupFacts);
  if (backupFacts.relation === "same" || backupFacts.relation === "ahead") {
    return notes.save({ uncheckedAfter: undefined });
  }
  if (backupFacts.relation !== "unknown") return notes.save();
  run.context.platform.log.warn(
    "starting without a response from the backup; the member compares its data with the backup when the backup storage responds again",
    { error: backupFacts.failure?.detail },
  );
  await notes.save({ uncheckedAfter: notes.content.uncheckedAfter ?? aloneAfter });
}

/**
 * Whether this member may start although the backup has moved on. The backup's rules of ownership
 * (`step`) allow that in two cases:
 *
 * - The cluster has already served while it knew of this conflict. A mere restart must not turn a
 *   warning into an outage.
 * - The member's log has the backup's last request, and has diverged only after it. No write is
 *   lost then.
 */
function mayStartDespiteBackup(
  { own, responses, isOnlyVoter }: Omit<ReturnFacts, "backup">,
  notes: Notes,
  backupFacts?: BackupFacts,
): boolean {
  if (backupFacts?.tenure === undefined) return false;
  const { relation, tenure, hasDiverged } = backupFacts;
  // The other members of this history may have noted the conflict, too.
  const peerHistories = responses.flatMap((response) =>
    isOnlyVoter || hasOtherHistory(own, response) ? [] : (maybeHistoryOf(response) ?? []),
  );
  const clusterHistories = peerHistories.filter(({ clusterId }) => clusterId === own.clusterId);
  const isKnown = [notes.content, ...clusterHistories].some(({ conflict }) => conflict === tenure);
  const { effects } = step(AT_START, { kind: "start", relation, isKnown, hasDiverged });
  return effects.includes("release");
}

/**
 * Records a person's order to take over the backup, and tries to take it at once, so that the other
 * history cannot start. If that fails, the leader tries again later.
 */
async function handOver(
  run: Run,
  notes: Notes,
  clusterId: string,
  backupFacts?: BackupFacts,
): Promise<void> {
  const { backup, platform } = run.context;
  if (backupFacts?.tenure === undefined) return;
  notes.learn({ takesOver: [backupFacts.state!] });
  await notes.save({ conflict: backupFacts.tenure, awaitedIndex: undefined });
  const attempt = backup!.handOver(clusterId, backupFacts).catch((error: unknown) => {
    if (!(error instanceof BackupError)) throw error;
    platform.log.warn(
      "the backup is handed over to this cluster when the backup storage accepts it",
      {
        error: error.detail,
      },
    );
  });
  await run.within(STORE_TIMEOUT_MS, attempt);
}

/**
 * Whether `--force-new-cluster` may be tried on files that do not start without it. Such files
 * cannot be compared with those of other members. So this function asks the others for a while, and
 * returns false if any of them may have data.
 *
 * @throws The cause of the run's end.
 */
export async function mayForceUnread(run: Run): Promise<boolean> {
  const { platform, lists, timing, journal, orders } = run.context;
  const otherAddresses = lists.list.addresses.filter(({ name }) => name !== run.self.name);
  const deadline = platform.clock.now() + timing.givenUpMs;
  while (otherAddresses.length > 0 && platform.clock.now() < deadline) {
    const responses = await run.ask(otherAddresses, () => ({ id: run.self.process }));
    const mayOthersHaveData = responses.some(
      ({ cluster, report, tlsFailure }) => (cluster ?? report?.history ?? tlsFailure) !== undefined,
    );
    if (mayOthersHaveData) {
      journal.onAction(
        "members",
        "skip-force",
        "no new cluster is forced, because another member has the data",
      );
      orders.force = undefined;
      return false;
    }
    await run.waitOrChoice(
      "members",
      waitFor(
        "before-force",
        "this member forces a new cluster with itself as the only voter, unless the other members respond",
      ),
    );
  }
  return true;
}
