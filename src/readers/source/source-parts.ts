/**
 * A source is the argument that tells a command what to read, such as a data directory or the URL
 * of a backup (`source.ts`). This file finds the part of a source that the command needs: its log,
 * a database, or the member's data directory. If the source lacks that part, the error tells the
 * user what to name or run instead.
 *
 * An archive is a local directory with a copy of a member's log and snapshots of its database.
 */
import {
  listSnapshots,
  SNAPSHOTS_DIRECTORY,
  type SnapshotName,
} from "../../backup/archive/layout.ts";
import { CodedError } from "../../base/errors.ts";
import { shellPath, shellWord } from "../../base/display/shell-word.ts";
import type { Layout } from "../../storage/data-directory/layout.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { baseName, joinPath } from "../../base/platform/paths.ts";
import { parseSnapshotName } from "../../storage/snap/format.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import { parseSegmentName } from "../../storage/wal/segment-names.ts";
import type { Source } from "./source.ts";

/**
 * A source cannot serve a command.
 *
 * - `INSPECT_NOT_FOUND`: the source lacks the log or the database that the command reads.
 * - `DIRECTORY_NOT_FOUND`: the source is not the data directory of a member.
 */
export class SourceError extends CodedError<"INSPECT_NOT_FOUND" | "DIRECTORY_NOT_FOUND"> {
  override readonly name = "SourceError";
}

/**
 * Returns the path if the user has named a database file directly. Commands that can do without a
 * log then read only that file, even if it is in a data directory.
 */
export function maybeDatabaseFile(source: Source): string | undefined {
  if (source.kind === "file") return source.path;
  if (source.kind === "directory" && source.path === source.layout.dbPath) return source.path;
  return undefined;
}

/**
 * Describes the source for a message if it is a WAL segment or a `.snap` file. Such a file means
 * nothing without the files around it.
 */
export function maybePartText(source: Source): string | undefined {
  if (source.kind !== "directory" && source.kind !== "archive") return undefined;
  const name = baseName(source.path);
  if (parseSegmentName(name) !== undefined) return "one segment of a log";
  if (parseSnapshotName(name) !== undefined) {
    return "a .snap file, which has the members but no keys";
  }
  return undefined;
}

/** The log of a source, and the files that belong to it. */
export interface FoundLog {
  /** The paths of these files. `walDir` has at least one segment. */
  readonly layout: Layout;
  /** The root of the archive that has the log. Undefined if the log is not in an archive. */
  readonly archive: string | undefined;
}

/**
 * Finds the log of a source. Returns undefined if there is no segment.
 *
 * @param walSource What `--wal-dir` names. The log is then taken from there, but `db` and the
 *   snapshots still come from `source` if it has any.
 */
export async function maybeLogOf(
  disk: Disk,
  source: Source,
  walSource?: Source,
): Promise<FoundLog | undefined> {
  const logSource = walSource ?? source;
  if (logSource.kind !== "directory" && logSource.kind !== "archive") return undefined;
  const { walDir } = logSource.layout;
  if ((await listSegments(disk, walDir)).length === 0) return undefined;

  const isSplitOverTwoSources =
    walSource !== undefined &&
    source.kind === "directory" &&
    (await disk.stat(source.layout.snapDir)) !== undefined;
  return {
    layout: isSplitOverTwoSources ? { ...source.layout, walDir } : logSource.layout,
    archive: logSource.kind === "archive" ? logSource.directory : undefined,
  };
}

/**
 * Finds the log of a source, as `maybeLogOf` does.
 *
 * @throws SourceError if there is none.
 */
export async function logOf(disk: Disk, source: Source, walSource?: Source): Promise<FoundLog> {
  const log = await maybeLogOf(disk, source, walSource);
  if (log === undefined) throw noLogError(walSource ?? source);
  return log;
}

/** Returns the error for a source without a log. */
export function noLogError(source: Source): SourceError {
  const advice = "name a data directory, the directory of a log, or an archive";
  switch (source.kind) {
    case "backup": {
      const backupAdvice = `\`walnut log ${shellWord(source.given)}\` lists its requests; otherwise ${advice}`;
      return wrongKindError(source, "the files of a log", backupAdvice);
    }
    case "file":
    case "server":
      return wrongKindError(source, "a log", advice);
    case "unknown":
      return notFoundError(`no .wal file at ${describeUnknownPath(source)}: ${advice}`);
    case "directory":
    case "archive":
      return notFoundError(`no .wal file in ${source.layout.walDir}: ${advice}`);
  }
}

/** The file that holds the database of a source. */
export interface FoundDatabase {
  readonly path: string;
  /** Set if the file is the newest snapshot of an archive. The archive's log may have later changes. */
  readonly archived: SnapshotName | undefined;
}

/** Finds the `db` of a data directory, the newest snapshot of an archive, or the named file itself. */
export async function maybeDatabaseOf(
  disk: Disk,
  source: Source,
): Promise<FoundDatabase | undefined> {
  switch (source.kind) {
    case "file":
      return { path: source.path, archived: undefined };
    case "directory": {
      const { dbPath } = source.layout;
      const isFile = (await disk.stat(dbPath))?.kind === "file";
      return isFile ? { path: dbPath, archived: undefined } : undefined;
    }
    case "archive": {
      const archived = (await listSnapshots(disk, source.directory)).at(-1);
      if (archived === undefined) return undefined;
      return { path: joinPath(source.directory, SNAPSHOTS_DIRECTORY, archived.name), archived };
    }
    case "server":
    case "backup":
    case "unknown":
      return undefined;
  }
}

/**
 * Finds the database of a source, as `maybeDatabaseOf` does.
 *
 * @throws SourceError if there is none. It also rejects a WAL segment and a `.snap` file, because
 *   the database beside such a file holds a different state than the one that the user has named.
 */
export async function databaseOf(disk: Disk, source: Source): Promise<FoundDatabase> {
  const database = await maybeDatabaseOf(disk, source);

  const partText = maybePartText(source);
  if (partText !== undefined) {
    const advice =
      database === undefined
        ? "name a data directory or a snapshot"
        : `for the newest state, name ${database.path}`;
    throw notFoundError(
      `${source.given} is only ${partText}: ${advice}; for an earlier state, write a snapshot with \`walnut recover\``,
    );
  }

  if (database === undefined) throw noDatabaseError(source);
  return database;
}

function noDatabaseError(source: Source): SourceError {
  if (source.kind === "server" || source.kind === "backup") {
    return wrongKindError(source, "a database file", snapshotAdvice(source));
  }
  if (source.kind === "archive") {
    return wrongKindError(source, "a database, and it has no snapshot", snapshotAdvice(source));
  }
  const location = source.kind === "directory" ? source.layout.dbPath : describeUnknownPath(source);
  return notFoundError(`no db at ${location}: name a data directory, a snapshot or an archive`);
}

/** Tells the user how to get a snapshot file with the newest state of a source. */
export function snapshotAdvice({ kind, given }: Source): string {
  const command =
    kind === "server"
      ? `snapshot save FILE --endpoints=${shellWord(given)}`
      : `recover ${shellPath(given)} --to end -o FILE`;
  return `write a snapshot with \`walnut ${command}\`, and name that file`;
}

/** The command that checks a source which is not a data directory. */
const CHECK_COMMANDS = {
  archive: "archive verify",
  backup: "archive verify",
  file: "db check",
} as const;

/**
 * Returns the path of a source, for a command that checks or changes a member's files. The caller
 * finds the data directory from that path with `maybeDataDirAround`.
 *
 * @throws SourceError for a single file, an archive, a backup or a server.
 */
export function directoryPathOf(source: Source): string {
  // An `unknown` source is a path that was not recognized, or that does not exist.
  if (source.kind === "directory" || source.kind === "unknown") return source.path;

  let advice = "name the --data-dir of a stopped member";
  if (source.kind !== "server") {
    const command = `walnut ${CHECK_COMMANDS[source.kind]} ${shellPath(source.given)}`;
    advice += `, or check this one with \`${command}\``;
  }
  const detail = describeWrongKind(source, "a data directory", advice);
  throw new SourceError("DIRECTORY_NOT_FOUND", detail);
}

const KIND_NAMES: Readonly<Record<Source["kind"], string>> = {
  directory: "a data directory or a part of one",
  archive: "an archive",
  file: "a single file",
  server: "the URL of a server",
  backup: "the URL of a backup",
  unknown: "neither a data directory nor an archive",
};

/** Returns a message that says what the source is, what the command needs, and what to do. */
export function describeWrongKind({ kind, given }: Source, need: string, advice: string): string {
  // A `file://` URL names a backup, but the user may have meant it as a plain path.
  const isFileUrl = kind === "backup" && /^file:/i.test(given);
  const pathHint = isFileUrl ? ". For a path, leave out file://" : "";
  return `${given} is ${KIND_NAMES[kind]}: this command needs ${need}; ${advice}${pathHint}`;
}

/** Returns the error for a kind of source that cannot serve a command. */
export function wrongKindError(source: Source, need: string, advice: string): SourceError {
  return notFoundError(describeWrongKind(source, need, advice));
}

function notFoundError(detail: string): SourceError {
  return new SourceError("INSPECT_NOT_FOUND", detail);
}

/** Returns the argument with the reason why it is useless, such as `x, which does not exist`. */
function describeUnknownPath(source: Source): string {
  const isMissing = source.kind === "unknown" && !source.exists;
  const reason = isMissing ? "does not exist" : `is ${KIND_NAMES.unknown}`;
  return `${source.given}, which ${reason}`;
}
