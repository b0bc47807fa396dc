/**
 * Builds the `walnut undo` commands for the requests that the user has selected on the Timeline of
 * `walnut open`. This file does no I/O.
 */
import { commandLine } from "../../../readers/cluster/command-lines.ts";
import { type ExplorerLocation, isServerLocation } from "../dependencies.ts";
import { NO_CONNECTION, undoSourceOfFiles } from "../undo-commands.ts";
import type { Filter, Range, UndoView } from "./views.ts";

/** Where `walnut undo` finds the old values. */
export interface UndoOrigin {
  /** What the user has opened. */
  readonly location: ExplorerLocation;
  /** Is set if the location is a server whose Timeline was read from the cluster's backup. */
  readonly backupFlags?: Readonly<Record<string, string>> | undefined;
  /** The URL of the member whose log was read. Another member's log may begin later. */
  readonly member?: string | undefined;
}

/** The requests and the keys to undo. Each field corresponds to flags of `walnut undo`. */
export interface UndoTarget {
  /** The first and the last request: `--from` and `--to`. */
  readonly points: UndoView["points"];
  /** The requests between the points that are not undone, in the unit of the points: `--except`. */
  readonly exceptions: readonly Range[];
  readonly filter: Filter;
}

/** Returns the command that lists the old values and, for a server, the command that writes them. */
export function undoView(origin: UndoOrigin, target: UndoTarget): UndoView {
  const { location, backupFlags, member } = origin;
  const { points } = target;
  const flags = flagsOf(target);

  // For files, the page does not know the cluster. The user appends its endpoints to the command.
  if (!isServerLocation(location)) {
    return { points, listing: undoSourceOfFiles(location).command(flags), writing: null };
  }

  // For a server with a backup, `undo` reads that backup itself.
  const { connection = NO_CONNECTION } = location;
  const endpoint = member ?? location.endpoint;
  if (backupFlags !== undefined) {
    const options = { flags: { ...flags, ...backupFlags } };
    return {
      points,
      listing: commandLine(connection, ["undo"], [], options),
      writing: commandLine(connection, ["undo"], [endpoint], options),
    };
  }

  // The URL as the source keeps `undo` from reading the backup of a cluster directory.
  return {
    points,
    listing: commandLine(connection, ["undo", endpoint], [], { flags }),
    writing: commandLine(connection, ["undo", endpoint], [endpoint], { flags }),
  };
}

function flagsOf({ points, exceptions, filter }: UndoTarget): Record<string, string> {
  const { namespace, prefix, user, onlyDeletes } = filter;
  const unit = points.unit === "revision" ? "rev:" : "";
  const flags: Record<string, string> = {
    from: `${unit}${points.from}`,
    to: `${unit}${points.to}`,
  };
  if (namespace !== undefined) flags["namespace"] = namespace;
  if (prefix !== undefined) flags["prefix"] = prefix;
  if (user !== undefined) flags["only-user"] = user;
  if (onlyDeletes === true) flags["only-deletes"] = "";
  if (exceptions.length > 0) {
    const ranges = exceptions.map(({ from, to }) => (from === to ? `${from}` : `${from}-${to}`));
    flags["except"] = `${unit}${ranges.join(",")}`;
  }
  return flags;
}

/** Returns whether a command's argument can hold a text. A zero byte would end the argument. */
export function isArgument(text: string): boolean {
  return text !== "" && !text.includes("\0");
}

/**
 * Returns as much of a prefix as a command's argument can hold. The result ends before the first
 * zero byte, and before the first byte that is not valid UTF-8.
 */
export function prefixArgument(prefix: Uint8Array): string {
  // The decoder replaces invalid bytes by U+FFFD.
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(prefix);
  return text.split("\0")[0]!.split("\uFFFD")[0]!;
}
