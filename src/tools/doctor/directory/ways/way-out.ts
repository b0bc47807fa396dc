/** A way out, what it loses, and the order of several. Pure. */
import type { IndexRange } from "../../../../storage/wal/index-ranges.ts";
import type { Loss } from "../../../../recovery/verdict/verdict.ts";

/** From the smallest loss to the largest. */
const LOSS_KINDS = ["nothing", "history", "possible", "keys", "entries", "since-backup"] as const;

/**
 * What is lost, for programs:
 *
 * - `history` no key, but old revisions or old entries of the log
 * - `possible` writes that no file shows, if there were any
 * - `keys` what a salvage of `db` reports
 * - `entries` the writes of these entries
 * - `since-backup` all writes after the backup
 */
export interface WayLoss {
  readonly kind: (typeof LOSS_KINDS)[number];
  /** Set for `entries`. */
  readonly entries: IndexRange | null;
}

/** What a way out does, for programs. */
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

/** A way to get a serving member again. */
export interface WayOut {
  readonly action: WayAction;
  readonly title: string;
  /** What is lost on this way, in words; null for nothing. */
  readonly loses: string | null;
  readonly loss: WayLoss;
  /**
   * What it needs that the directory does not show: a `backup` with at least the entries up to
   * `backupIndexMin`, a running `majority` of the other members, or this member `running`.
   */
  readonly needs?: "backup" | "majority" | "running";
  readonly backupIndexMin?: number;
  readonly commands: readonly string[];
  /**
   * Instead of `commands`, where the directory does not have all values: lines for a shell with
   * placeholders in capitals.
   */
  readonly template?: readonly string[];
}

/** The loss of a way, in both forms. */
export type StatedLoss = Pick<WayOut, "loses" | "loss">;

export const LOSES_NOTHING: StatedLoss = { loses: null, loss: { kind: "nothing", entries: null } };

/** A loss that is no range of entries. */
export function losing(
  kind: Exclude<WayLoss["kind"], "nothing" | "entries">,
  loses: string,
): StatedLoss {
  return { loses, loss: { kind, entries: null } };
}

/** @param lost null for nothing */
export function stateLoss(lost: Pick<Loss, "entries"> | null): StatedLoss {
  if (lost === null) return LOSES_NOTHING;
  const { entries } = lost;
  return {
    loses: describeLoss(entries),
    loss: { kind: entries === null ? "possible" : "entries", entries },
  };
}

/** For example `entries 12 to 17`. */
export function describeLoss(entries: IndexRange | null): string {
  if (entries === null) return "entries at the end of the log, if there were any";
  return entries.low === entries.high
    ? `entry ${entries.low}`
    : `entries ${entries.low} to ${entries.high}`;
}

/**
 * A way that uses only files which end with entry `end`: it also loses the later entries of a
 * backup.
 */
export function behindBackup(way: WayOut, end: number, backupIndex: number): WayOut {
  if (backupIndex <= end) return way;
  const later = { low: end + 1, high: backupIndex };
  const { kind, entries } = way.loss;
  const own = kind === "keys" || kind === "entries" ? `${way.loses}; ` : "";
  const { loss } = stateLoss({ entries: { ...later, low: entries?.low ?? later.low } });
  return { ...way, loss, loses: `${own}${describeLoss(later)}, which the backup has` };
}

/** The smallest loss first. Ways that lose the same keep their order. */
export function byLoss(ways: readonly WayOut[]): WayOut[] {
  return ways.toSorted(
    ({ loss: a }, { loss: b }) =>
      LOSS_KINDS.indexOf(a.kind) - LOSS_KINDS.indexOf(b.kind) ||
      (b.entries?.low ?? 0) - (a.entries?.low ?? 0),
  );
}

/**
 * The way for a shell in which `ETCDCTL_ENDPOINTS` is set. The commands reject `--endpoints` there,
 * as etcdctl does.
 */
export function withoutEndpointsVariable(way: WayOut): WayOut {
  const unset = (line: string): string =>
    line.replace(/^walnut (?=.* --endpoints=)/, "env -u ETCDCTL_ENDPOINTS walnut ");
  return {
    ...way,
    commands: way.commands.map(unset),
    ...(way.template && { template: way.template.map(unset) }),
  };
}

/** Lines as `commands`, or as a `template` if there are remarks on placeholders. */
export function commandsOf(
  remarks: readonly string[],
  lines: readonly string[],
): Pick<WayOut, "commands" | "template"> {
  if (remarks.length === 0) return { commands: lines };
  return { commands: [], template: [...remarks.map((remark) => `# ${remark}`), ...lines] };
}
