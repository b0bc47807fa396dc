/**
 * The part of a source that a command needs: its log, a database, or the member's directory. A
 * source without it is refused with a way out.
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
 * `INSPECT_NOT_FOUND` the source lacks what the command reads, `DIRECTORY_NOT_FOUND` it is not the
 * directory of a member.
 */
export class SourceError extends CodedError<"INSPECT_NOT_FOUND" | "DIRECTORY_NOT_FOUND"> {
  override readonly name = "SourceError";
}

/**
 * The file that was named, if it is a database. Commands that can do without a log then read
 * nothing else, even in a data directory.
 */
export function maybeDatabaseFile(source: Source): string | undefined {
  if (source.kind === "file") return source.path;
  return source.kind === "directory" && source.path === source.layout.dbPath
    ? source.path
    : undefined;
}

/** What was named, if it is a single file that means nothing without the others around it. */
export function maybePartText(source: Source): string | undefined {
  if (source.kind !== "directory" && source.kind !== "archive") return undefined;
  const name = baseName(source.path);
  if (parseSegmentName(name) !== undefined) return "one segment of a log";
  return parseSnapshotName(name) === undefined
    ? undefined
    : "a .snap file, which has the members but no keys";
}

// ---- the log --------------------------------------------------------------------------------------------------------

/** A log and the files around it. */
export interface FoundLog {
  /** Its `walDir` has segments. */
  readonly layout: Layout;
  /** The archive that has the log, if it is in one. */
  readonly archive: string | undefined;
}

/**
 * @param separate what `--wal-dir` names; `db` and the snapshots are still those of `source`, if it
 *   has any
 */
export async function maybeLogOf(
  disk: Disk,
  source: Source,
  separate?: Source,
): Promise<FoundLog | undefined> {
  const holder = separate ?? source;
  if (holder.kind !== "directory" && holder.kind !== "archive") return undefined;
  const { walDir } = holder.layout;
  if ((await listSegments(disk, walDir)).length === 0) return undefined;
  const hasOwnFiles =
    separate !== undefined &&
    source.kind === "directory" &&
    (await disk.stat(source.layout.snapDir)) !== undefined;
  return {
    layout: hasOwnFiles ? { ...source.layout, walDir } : holder.layout,
    archive: holder.kind === "archive" ? holder.folder : undefined,
  };
}

/** As `maybeLogOf`. @throws SourceError */
export async function logOf(disk: Disk, source: Source, separate?: Source): Promise<FoundLog> {
  const found = await maybeLogOf(disk, source, separate);
  if (found !== undefined) return found;
  throw noLog(separate ?? source);
}

/** The error for a source without a log. */
export function noLog(source: Source): SourceError {
  const wayOut = "name a data directory, the directory of a log, or an archive";
  if (source.kind === "backup") {
    const listing = `\`walnut log ${shellWord(source.given)}\` lists its requests; otherwise ${wayOut}`;
    return wrongKind(source, "the files of a log", listing);
  }
  if (source.kind === "file" || source.kind === "server") return wrongKind(source, "a log", wayOut);
  const place =
    source.kind === "unknown" ? `at ${whyUnknown(source)}` : `in ${source.layout.walDir}`;
  return new SourceError("INSPECT_NOT_FOUND", `no .wal file ${place}: ${wayOut}`);
}

// ---- a database -----------------------------------------------------------------------------------------------------

/** A file with a database. */
export interface FoundDatabase {
  readonly path: string;
  /** Set for the newest snapshot of an archive, whose log may have later changes. */
  readonly archived: SnapshotName | undefined;
}

/** The `db` of a data directory, the newest snapshot of an archive, or the file itself. */
export async function maybeDatabaseOf(
  disk: Disk,
  source: Source,
): Promise<FoundDatabase | undefined> {
  if (source.kind === "file") return { path: source.path, archived: undefined };
  if (source.kind === "directory") {
    const { dbPath } = source.layout;
    return (await disk.stat(dbPath))?.kind === "file"
      ? { path: dbPath, archived: undefined }
      : undefined;
  }
  if (source.kind !== "archive") return undefined;
  const archived = (await listSnapshots(disk, source.folder)).at(-1);
  return (
    archived && { path: joinPath(source.folder, SNAPSHOTS_DIRECTORY, archived.name), archived }
  );
}

/**
 * As `maybeDatabaseOf`. @throws SourceError, also for a segment or a `.snap` file: the database
 * beside it has another state
 */
export async function databaseOf(disk: Disk, source: Source): Promise<FoundDatabase> {
  const found = await maybeDatabaseOf(disk, source);
  const part = maybePartText(source);
  if (part !== undefined) {
    const newest =
      found === undefined
        ? "name a data directory or a snapshot"
        : `for the newest state, name ${found.path}`;
    const detail = `${source.given} is only ${part}: ${newest}; for an earlier state, write a snapshot with \`walnut recover\``;
    throw new SourceError("INSPECT_NOT_FOUND", detail);
  }
  if (found !== undefined) return found;
  if (source.kind === "server" || source.kind === "backup") {
    throw wrongKind(source, "a database file", snapshotAdvice(source));
  }
  if (source.kind === "archive") {
    throw wrongKind(source, "a database, and it has no snapshot", snapshotAdvice(source));
  }
  const place = source.kind === "directory" ? source.layout.dbPath : whyUnknown(source);
  throw new SourceError(
    "INSPECT_NOT_FOUND",
    `no db at ${place}: name a data directory, a snapshot or an archive`,
  );
}

/** How to get a snapshot file with the newest state of a source. */
export function snapshotAdvice({ kind, given }: Source): string {
  const command =
    kind === "server"
      ? `snapshot save FILE --endpoints=${shellWord(given)}`
      : `recover ${shellPath(given)} --to end -o FILE`;
  return `write a snapshot with \`walnut ${command}\`, and name that file`;
}

// ---- the directory of a member --------------------------------------------------------------------------------------

/**
 * The path, for a command that judges or changes a member. `maybeDataDirAround` finds the directory
 * from it.
 *
 * @throws SourceError for a snapshot, an archive or a server
 */
export function directoryPathOf(source: Source): string {
  if (source.kind === "directory" || source.kind === "unknown") return source.path;
  const check = { archive: "archive verify", backup: "archive verify", file: "db check" } as const;
  const other =
    source.kind === "server"
      ? ""
      : `, or check this one with \`walnut ${check[source.kind]} ${shellPath(source.given)}\``;
  const detail = describeWrongKind(
    source,
    "a data directory",
    `name the --data-dir of a stopped member${other}`,
  );
  throw new SourceError("DIRECTORY_NOT_FOUND", detail);
}

// ---- refusals -------------------------------------------------------------------------------------------------------

const KIND_NAMES: Readonly<Record<Source["kind"], string>> = {
  directory: "a data directory or a part of one",
  archive: "an archive",
  file: "a single file",
  server: "the URL of a server",
  backup: "the URL of a backup",
  unknown: "neither a data directory nor an archive",
};

/** What was given, what the command needs, and the way out. */
export function describeWrongKind({ kind, given }: Source, need: string, wayOut: string): string {
  const asPath =
    /^file:/i.test(given) && kind === "backup" ? ". For a path, leave out file://" : "";
  return `${given} is ${KIND_NAMES[kind]}: this command needs ${need}; ${wayOut}${asPath}`;
}

/** The error for a kind of source that cannot serve a command. */
export function wrongKind(source: Source, need: string, wayOut: string): SourceError {
  return new SourceError("INSPECT_NOT_FOUND", describeWrongKind(source, need, wayOut));
}

function whyUnknown(source: Source): string {
  const isMissing = source.kind === "unknown" && !source.exists;
  return `${source.given}, which ${isMissing ? "does not exist" : `is ${KIND_NAMES.unknown}`}`;
}
