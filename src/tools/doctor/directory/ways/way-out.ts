/**
 * Defines a "way out": a procedure that `walnut doctor DIR` offers to get a member serving again.
 * This file also defines what a way loses, and the order of several ways. `doctor --json` prints a
 * `WayOut` as it is, so the names and values of its fields are part of the manual.
 */
import type { IndexRange } from "../../../../storage/wal/index-ranges.ts";
import type { Loss } from "../../../../recovery/verdict/verdict.ts";

/** The kinds of loss, from the smallest to the largest. */
const LOSS_KINDS = ["nothing", "history", "possible", "keys", "entries", "since-backup"] as const;

/**
 * What a way loses, for programs.
 *
 * - `nothing`: No loss can be seen.
 * - `history`: No key is lost, but old revisions or old entries of the log are.
 * - `possible`: Writes that no file shows are lost, if there were any.
 * - `keys`: The keys that a salvage of `db` reports are lost.
 * - `entries`: The writes of known entries are lost.
 * - `since-backup`: All writes after the backup are lost.
 */
export interface WayLoss {
  readonly kind: (typeof LOSS_KINDS)[number];
  /** The lost entries if `kind` is `entries`, and null otherwise. */
  readonly entries: IndexRange | null;
}

/** What a way does, for programs. docs/reference/json.md explains the values. */
export type WayAction =
  | "start"
  | "fix"
  | "keep-db"
  | "all-pages"
  | "use-found-files"
  | "change-leader"
  | "replace-member"
  | "restore-db"
  | "recover-log"
  | "recover-base"
  | "restore-backup"
  | "force-new-cluster"
  | "new-cluster"
  | "salvage-new-cluster"
  | "change-owner"
  | "change-version"
  | "free-space"
  | "remove-segments"
  | "raise-quota"
  | "compact"
  | "disarm";

/** A procedure that leads to a serving member again. */
export interface WayOut {
  readonly action: WayAction;
  /** What the user does, in sentences without the last full stop. */
  readonly title: string;
  /** What this way loses, in words, or null if it loses nothing. */
  readonly loses: string | null;
  readonly loss: WayLoss;
  /**
   * A precondition that the directory cannot show: a `backup`, a running `majority` of the other
   * members, or this member `running`.
   */
  readonly needs?: "backup" | "majority" | "running";
  /** The entry that the backup must have reached, if the way needs a backup. */
  readonly backupIndexMin?: number;
  /** Shell commands that work exactly as printed. */
  readonly commands: readonly string[];
  /**
   * Shell lines with placeholders in capitals. They take the place of `commands` if the directory
   * does not have all values.
   */
  readonly template?: readonly string[];
}

/** The loss of a way, both in words and for programs. */
export type StatedLoss = Pick<WayOut, "loses" | "loss">;

export const LOSES_NOTHING: StatedLoss = { loses: null, loss: { kind: "nothing", entries: null } };

/** States a loss that is not a range of entries. `loses` describes it in words. */
export function lossOfKind(
  kind: Exclude<WayLoss["kind"], "nothing" | "entries">,
  loses: string,
): StatedLoss {
  return { loses, loss: { kind, entries: null } };
}

/** States the loss of entries that a verdict has found. Null stands for no loss. */
export function stateLoss(lost: Pick<Loss, "entries"> | null): StatedLoss {
  if (lost === null) return LOSES_NOTHING;
  const { entries } = lost;
  return {
    loses: describeLoss(entries),
    loss: { kind: entries === null ? "possible" : "entries", entries },
  };
}

/** Describes lost entries, for example as `entries 12 to 17`. Null stands for unknown indexes. */
export function describeLoss(entries: IndexRange | null): string {
  if (entries === null) return "entries at the end of the log, if there were any";
  return entries.low === entries.high
    ? `entry ${entries.low}`
    : `entries ${entries.low} to ${entries.high}`;
}

/**
 * Corrects the loss of a way that uses only local files. If a backup has later entries than those
 * files, the way is known to lose these entries, too.
 *
 * @param localIndex the last entry that the local files know of
 * @param backupIndex the last entry of the backup
 */
export function withLossOfBackupEntries(
  way: WayOut,
  localIndex: number,
  backupIndex: number,
): WayOut {
  if (backupIndex <= localIndex) return way;

  const onlyInBackup = { low: localIndex + 1, high: backupIndex };
  const { kind, entries } = way.loss;
  const knownLoss = kind === "keys" || kind === "entries" ? `${way.loses}; ` : "";
  const { loss } = stateLoss({
    entries: { low: entries?.low ?? onlyInBackup.low, high: backupIndex },
  });
  return { ...way, loss, loses: `${knownLoss}${describeLoss(onlyInBackup)}, which the backup has` };
}

/**
 * Sorts ways by their loss, the smallest first. Of two ways that lose entries, the way whose loss
 * begins later comes first. Ways with the same loss keep their order.
 */
export function sortByLoss(ways: readonly WayOut[]): WayOut[] {
  return ways.toSorted(
    ({ loss: a }, { loss: b }) =>
      LOSS_KINDS.indexOf(a.kind) - LOSS_KINDS.indexOf(b.kind) ||
      (b.entries?.low ?? 0) - (a.entries?.low ?? 0),
  );
}

/**
 * Adapts a way to a shell in which `ETCDCTL_ENDPOINTS` is set. Like etcdctl, `walnut` rejects
 * `--endpoints` there, so each command with that flag unsets the variable.
 */
export function withoutEndpointsVariable(way: WayOut): WayOut {
  const unsetVariable = (line: string): string =>
    line.replace(/^walnut (?=.* --endpoints=)/, "env -u ETCDCTL_ENDPOINTS walnut ");
  return {
    ...way,
    commands: way.commands.map(unsetVariable),
    ...(way.template && { template: way.template.map(unsetVariable) }),
  };
}

/**
 * Returns shell lines as `commands`, or as a `template` if they have placeholders.
 *
 * @param remarks sentences that explain the placeholders. They become comments above the lines.
 */
export function commandsOf(
  remarks: readonly string[],
  lines: readonly string[],
): Pick<WayOut, "commands" | "template"> {
  if (remarks.length === 0) return { commands: lines };
  return { commands: [], template: [...remarks.map((remark) => `# ${remark}`), ...lines] };
}
