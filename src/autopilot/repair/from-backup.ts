/**
 * Autopilot's last resort for the only member of a cluster, if its files cannot be repaired: the
 * member moves them aside, and restores its backup as if they were gone. Autopilot never deletes
 * those files.
 *
 * The backup may lack the last writes. So the member does that by itself only if its log is
 * complete and ends with the same entry as the backup, so that nothing is lost. Otherwise it offers
 * the choice to a person.
 */
import type { BackupFinding } from "../../backup/service/contract.ts";
import { BackupError } from "../../backup/service/errors.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { doctorCommand } from "../../server/member/start/doctor-advice.ts";
import { ignoreFailure } from "../errors.ts";
import { historyOfFiles, UNKNOWN_ID } from "../history/own-history.ts";
import { backupSide, ownSide } from "../history/sides.ts";
import type { Wait } from "../journal.ts";
import { GIVEN_UP, type SetAsidePlan } from "../next-start.ts";
import { offer, setAsideChoice, type Offerer } from "../orders/choices.ts";
import { failureWait, isRestorableAt } from "../restore/decide-restore.ts";
import type { Run } from "../run.ts";
import type { MemberAddress } from "../survey.ts";

export interface LastResortFacts extends Offerer {
  /** What is wrong with the files, as a clause. */
  readonly finding: string;
  /** The command line of `walnut doctor`. */
  readonly doctor: string;
  /** The URL of the backup. */
  readonly url: string;
  /** The members that the cluster should have (`../wanted-list.ts`). */
  readonly addresses: readonly MemberAddress[];
  /** What is at that URL, or why it cannot be read. */
  readonly found: BackupFinding | BackupError;
  /** Whether the log is whole, and ends with the backup's very last entry. */
  readonly isProven: boolean;
  /** The wait that applies if files were moved aside too often. */
  readonly repeats: Wait | undefined;
}

/** Decides whether the member restores its backup, exits because there is none, or waits. */
export function decideLastResort(
  facts: LastResortFacts,
): { readonly kind: "restore" | "exit" } | Wait {
  const { own, finding, url, found } = facts;
  if (found instanceof BackupError) {
    return failureWait(`${finding}, and the backup at ${url} cannot be read`, found);
  }
  if (found.kind === "empty") return { kind: "exit" };

  const isRestorable = isRestorableAt(facts.addresses, found.voters);
  if (facts.isProven && isRestorable) return facts.repeats ?? { kind: "restore" };

  // A restore may lose writes, or needs to be made by hand. Tell a person which.
  const clusterId = own.clusterId === UNKNOWN_ID ? found.clusterId : own.clusterId;
  const flaw = describeFlaw(facts, clusterId, found);
  const byHand = isRestorable
    ? ""
    : ". Once the member is empty, `walnut doctor` prints the restore by hand";
  const brief = {
    finding: `${finding}, and the backup at ${url} ${flaw}`,
    sides: [ownSide({ ...own, clusterId }), backupSide(found)],
    advice: `\`${facts.doctor}\` shows what can be saved from the files; stop the member before a repair${byHand}`,
  };
  const member = isRestorable ? "restores" : "stays-down";
  return offer(facts, "would-lose", brief, [
    setAsideChoice({ condition: "If no repair saves more than the backup has", member }),
  ]);
}

/** Says why the backup is not restored without a person, as the predicate of a sentence. */
function describeFlaw(
  { own, isProven }: LastResortFacts,
  clusterId: string,
  backup: Extract<BackupFinding, { kind: "backup" }>,
): string {
  if (clusterId !== backup.clusterId) return "is that of another cluster";
  if (isProven) return "is from other addresses";
  const missingCount = own.last.index - backup.index;
  if (missingCount > 0) return `lacks ${missingCount} of the entries in these files`;
  return "may lack the last writes";
}

/**
 * Gathers the facts for `decideLastResort`, and repeats that until the decision is no longer to
 * wait, or a person has made a choice.
 *
 * @param repeats returns the wait that applies if files were moved aside too often
 * @returns the plan to move the files aside, or undefined if there is no backup
 * @throws if the member is stopped or restarted meanwhile
 */
export async function replaceByBackup(
  run: Run,
  finding: string,
  isLogWhole: boolean,
  repeats: () => Promise<Wait | undefined>,
): Promise<SetAsidePlan | undefined> {
  const { platform, options, backup, journal, lists } = run.context;
  if (backup === undefined) return undefined;
  const own = await historyOfFiles(platform, options);
  const fixedFacts = {
    own,
    finding,
    dataDir: options.dataDir,
    doctor: doctorCommand(options),
    url: backup.url,
  };
  const { walDir, memberDir } = layoutOf(options.dataDir, options.walDir);
  const files = { walDir, memberDir, clusterId: own.clusterId, last: own.last };

  for (let hasWaited = false; ; hasWaited = true) {
    // Slow storage is reported only in the first round. Later, that report would replace the
    // choices that a person is offered.
    const awaitBackup = <Result>(request: Promise<Result>): Promise<Result> => {
      const response = run.race(request);
      if (hasWaited) return response;
      return run.awaitStore("repair", `${finding}, and the backup at ${backup.url}`, response);
    };
    const found = await awaitBackup(backup.find()).catch((error: unknown) => {
      if (error instanceof BackupError) return error;
      throw error;
    });
    const comparison = isLogWhole
      ? await awaitBackup(backup.compare(files).catch(ignoreFailure))
      : undefined;
    const isProven = comparison?.relation === "same" && comparison.mayContinue === true;

    const { addresses } = await lists.refresh();
    const decision = decideLastResort({
      ...fixedFacts,
      addresses,
      found,
      isProven,
      repeats: await repeats(),
    });
    if (decision.kind === "wait") {
      const choice = await run.waitOrChoice("repair", decision);
      if (choice !== undefined) return GIVEN_UP;
      continue;
    }

    journal.onWait("repair", undefined);
    // A person may have repaired the files during the wait.
    if (hasWaited) return run.startAgain();
    if (decision.kind === "exit") return undefined;
    return {
      kind: "set-aside",
      cause: "kept",
      finding: `${finding}. This member restores the backup at ${backup.url}`,
    };
  }
}
