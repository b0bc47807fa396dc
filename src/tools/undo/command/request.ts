/**
 * The arguments of `walnut undo`, which reverts the changes of selected requests in the log.
 *
 * Without `--endpoints`, the command only lists its plan, and suggests the command line that
 * carries the plan out. So this file can also turn the arguments back into a command line.
 */
import { shellPath, shellWord } from "../../../base/display/shell-word.ts";
import type { Points } from "../key-history.ts";
import type { Point } from "../../../cli/command/flag-values.ts";
import type { ReplayFlags } from "../../../cli/sources/local-source.ts";
import type { SelectionFlags } from "./selection-flags.ts";

/** The values of the command's flags. */
export interface UndoFlags extends ReplayFlags, SelectionFlags {
  readonly index?: number;
  readonly revision?: number;
  readonly from?: Point;
  readonly to?: Point | "end";
  readonly namespace?: string;
  /** The cluster to write to. Without this flag, the command only lists the plan. */
  readonly endpoints?: string;
  readonly force: boolean;
  readonly deleteCreated: boolean;
  /** Set by `--skip-expired=false`. */
  readonly notSkipExpired: boolean;
  readonly includeUncertain: boolean;
  readonly skipHistoryCheck: boolean;
  readonly showValues: boolean;
  readonly json: boolean;
}

/** The flags, together with what the command has resolved them to. */
export interface UndoRequest extends Omit<UndoFlags, "timeline" | "namespace"> {
  /** The source argument, or undefined if it was left out and the running cluster is meant. */
  readonly source: string | undefined;
  /** The first and the last request to undo, or undefined if only a namespace is given. */
  readonly points: Points | undefined;
  /** Whether the points are one request, which `--index` or `--revision` has named. */
  readonly isSingle: boolean;
  readonly namespace?: string | undefined;
  /**
   * The number of the backup's timeline that was read. A timeline is one unbroken history in a
   * backup. It is undefined unless the source is a backup.
   */
  readonly timeline: number | undefined;
  /** The value of `--endpoints` in the suggested command line, or undefined if none is known. */
  readonly suggestedEndpoints: string | undefined;
}

/**
 * Returns the command line for a request, without the flags for the server. Times are replaced by
 * the indexes of their entries, so that the command still means the same tomorrow.
 */
export function commandOf(request: UndoRequest): string {
  const { source, points, timeline } = request;
  const words = ["walnut undo"];
  // The backup that the cluster directory (made by `walnut init`) names is the default source, so
  // it needs no argument.
  const isDefaultSource = request.ownBackup === "implied";
  if (source !== undefined && !isDefaultSource) words.push(shellPath(source));
  if (points !== undefined) words.push(pointFlags(points, request.isSingle));

  const addFlag = (name: string, value: string | undefined): void => {
    if (value === undefined) return;
    // After a space, a value with a leading dash would be read as a flag.
    const separator = value.startsWith("-") ? "=" : " ";
    words.push(`--${name}${separator}${shellWord(value)}`);
  };
  addFlag("except", request.except);
  addFlag("prefix", request.prefix);
  addFlag("only-key", request.onlyKey);
  addFlag("only-key-hex", request.onlyKeyHex);
  addFlag("only-user", request.onlyUser);
  if (request.onlyDeletes === true) words.push("--only-deletes");
  addFlag("namespace", request.namespace);
  addFlag("base", request.base);
  addFlag("wal-dir", request.walDir);
  addFlag("cluster-dir", request.clusterDir);
  if (timeline !== undefined) {
    addFlag("timeline", String(timeline));
    addFlag("backup-identity-file", request.backupIdentityFile);
  }

  if (request.deleteCreated) words.push("--delete-created");
  if (request.force) words.push("--force");
  if (request.notSkipExpired) words.push("--skip-expired=false");
  if (request.includeUncertain) words.push("--include-uncertain");
  return words.join(" ");
}

function pointFlags({ from, to }: Points, isSingle: boolean): string {
  if (!isSingle) return `--from ${pointText(from)} --to ${pointText(to)}`;
  return "index" in from ? `--index ${from.index}` : `--revision ${from.revision}`;
}

function pointText(point: Points["to"]): string {
  if (point === "end") return point;
  return "index" in point ? String(point.index) : `rev:${point.revision}`;
}
