/**
 * Decides whether autopilot restores the backup, once all listed members (`../wanted-list.ts`) have
 * responded that they have no data.
 *
 * A restore makes the restored cluster the backup's owner, so the old owner must be known to be
 * gone. It still runs if it responds to a question that is left in the backup storage, or if the
 * end of the backup keeps changing. Equal peer URLs do not prove that, since `localhost` is the
 * same everywhere.
 *
 * The first row that applies decides:
 *
 * ```text
 * the backup                                      decision
 * cannot be read                                  wait; it may hold data
 * is empty                                        no-backup: the members may bootstrap
 * has an owner that was seen running              wait for a person
 * is from a cluster at other addresses            wait for a person
 * is to be restored by another listed member      wait
 * has a silent owner, and an end that stays put   restore
 * otherwise                                       wait
 * ```
 */
import { wholeSecondsText } from "../../base/display/durations.ts";
import { majorityOf } from "../../base/majority.ts";
import { utcText } from "../../base/display/utc-time.ts";
import type { BackupFinding } from "../../backup/service/contract.ts";
import type { Ownership } from "../../backup/service/ownership.ts";
import { restoreCommand } from "../../backup/service/restore-command.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import type { MemberAddress } from "../survey.ts";

/** The result of the last check of the backup. */
export type BackupView =
  | { readonly kind: "failed"; readonly code: string; readonly detail: string }
  | Extract<BackupFinding, { kind: "empty" }>
  | (Extract<BackupFinding, { kind: "backup" }> & {
      /** How long the end of the backup has not changed. */
      readonly unchangedMs: number;
      /** How often this member has seen the end change. */
      readonly changeCount: number;
      /**
       * The state of the question to the owner (see `OwnerQuestion.poll`). `noted` means that the
       * owner was seen running earlier, and the `OwnerNote` still exists.
       */
      readonly owner: Ownership["phase"] | "noted";
    });

export interface RestoreFacts {
  readonly url: string;
  readonly name: string;
  /** The listed members, in the same order on all members. */
  readonly addresses: readonly MemberAddress[];
  readonly view: BackupView;
  readonly electionMs: number;
  /** Path of the `OwnerNote`. */
  readonly notePath: string;
}

/**
 * How long the end of the backup must stay unchanged before a restore, in election timeouts. The
 * first value applies if the end was never seen to change, and the second after one change. One
 * change does not prove a running owner, because the last upload of a killed member can arrive
 * late.
 */
const UNCHANGED_TIMEOUTS_MIN = [5, 30];
/**
 * This many changes of the end prove a running owner, even if its release is too old to answer the
 * question in the backup storage.
 */
export const CHANGES_OF_RUNNING_OWNER = UNCHANGED_TIMEOUTS_MIN.length;

export type RestoreDecision = { readonly kind: "no-backup" } | { readonly kind: "restore" } | Wait;

export function decideRestore(facts: RestoreFacts): RestoreDecision {
  const { url, view, electionMs, notePath } = facts;
  if (view.kind === "failed") return unusableBackupWait(url, view);
  if (view.kind === "empty") return { kind: "no-backup" };
  if (view.owner === "noted") {
    return waitForPerson(
      "other-cluster",
      `the backup at ${url} belongs to another cluster, which was running while all members listed here were empty. Give this cluster a ` +
        `--backup-url of its own or, if this member belongs to that cluster, list that cluster's members. Only if that cluster is gone for ` +
        `good and this one replaces it, delete the file ${notePath}: autopilot then takes the backup over`,
    );
  }

  const noRestoreWait = maybeNoRestoreWait(facts, view);
  if (noRestoreWait !== undefined) return noRestoreWait;

  const unchangedMsMin = (UNCHANGED_TIMEOUTS_MIN[view.changeCount] ?? Infinity) * electionMs;
  const isOwnerGone = view.owner === "cleared" && view.unchangedMs >= unchangedMsMin;
  if (isOwnerGone) return { kind: "restore" };
  return waitFor(
    "restore",
    "all listed members are empty; the backup is restored unless its cluster still runs",
  );
}

/**
 * Whether empty members at these addresses may restore a backup: a majority of the backup's voters
 * must have a listed peer URL. Advice that promises a restore calls this function too.
 *
 * @param voters the peer URLs of each voter in the backup
 */
export function isRestorableAt(
  addresses: readonly MemberAddress[],
  voters: readonly (readonly string[])[],
): boolean {
  const listed = new Set(addresses.flatMap(({ peerUrls }) => peerUrls));
  const listedVoters = voters.filter((urls) => urls.some((url) => listed.has(url)));
  return listedVoters.length >= majorityOf(voters.length);
}

/**
 * Returns a wait if this member would not restore the backup even if its owner were gone: because
 * the backup is from other addresses, or because only the first listed member restores. Such a
 * member does not ask the owner.
 */
export function maybeNoRestoreWait(
  { url, name, addresses }: Pick<RestoreFacts, "url" | "name" | "addresses">,
  view: Extract<BackupFinding, { kind: "backup" }>,
): Wait | undefined {
  if (!isRestorableAt(addresses, view.voters)) {
    return waitForPerson(
      "other-cluster",
      `the backup at ${url} is that of a cluster with other members (${view.voters.map((urls) => urls.join(",")).join(" ")}), which may still ` +
        `run. Give this cluster a URL of its own. If that one is gone, stop one member, and run ` +
        `${restoreCommand(url, "", "alone")}. Start it as before, and the others join it`,
    );
  }
  const [first] = addresses;
  if (first!.name !== name) {
    return waitFor(
      "restore",
      `all listed members are empty, and ${first!.name} restores the backup. It needs the same --backup-url`,
    );
  }
  return undefined;
}

/** Describes the date and the age of a backup's last entry. Both times are in milliseconds since 1970. */
export function describeAge(at: number, now: number): string {
  const seconds = Math.round((now - at) / 1000);
  const age = seconds < 0 ? "later than this machine's clock" : `${wholeSecondsText(seconds)} ago`;
  return `${utcText(Math.floor(at / 1000))}Z (${age})`;
}

/** Returns the wait for a backup that cannot be checked. */
function unusableBackupWait(url: string, failure: Extract<BackupView, { kind: "failed" }>): Wait {
  const wait = failureWait(
    "the backup cannot be used, and may hold data, so no empty cluster is bootstrapped",
    failure,
  );
  // Autopilot must write to the backup storage to ask whether the owner runs. If only writes fail
  // there, a restore by hand can still work.
  const mayBeReadable = ["BACKUP_UNREACHABLE", "BACKUP_DENIED", "BACKUP_FULL"].includes(
    failure.code,
  );
  if (!mayBeReadable) return wait;
  const byHand = `If the backup storage only rejects writes and the backup's cluster is gone, a restore by hand loses nothing: stop one member, run ${restoreCommand(url, "", "alone")}, and start it again`;
  return { ...wait, reason: `${wait.reason}. ${byHand}` };
}

/**
 * Returns the wait after a failed check or restore of the backup. Unreachable storage may come back
 * by itself; any other failure needs a person.
 *
 * @param what the consequence of the failure, as a clause
 */
export function failureWait(
  what: string,
  { code, detail }: { readonly code: string; readonly detail: string },
): Wait {
  const reason = `${what}: ${detail}`;
  const wait =
    code === "BACKUP_UNREACHABLE"
      ? waitFor("backup-unreachable", reason)
      : waitForPerson("backup-unusable", reason);
  return { ...wait, storeError: detail };
}
