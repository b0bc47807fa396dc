/**
 * A replay rebuilds an earlier state by applying the log to a copy of an older database, called its
 * base (`replay.ts`). This file finds the possible bases, and reads how far each has applied the
 * log. They are a member's `db`, the `.snap.db` files that a leader has sent, the snapshots of a
 * backup archive, or a file that the user has named with `--base`.
 */
import { describeError } from "../../base/errors.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { baseName, joinPath } from "../../base/platform/paths.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import {
  type DatabasePoint,
  readDatabasePoint,
} from "../../storage/data-directory/database-facts.ts";
import { PART_NAMES } from "../../storage/data-directory/layout.ts";
import { readFindings, type Findings } from "../restore/findings.ts";
import { copyBase } from "./base.ts";
import type { ReplayDependencies, ReplayProgress } from "./replay.ts";

/** The files from which an earlier state is made, and the callbacks that report on them. */
export interface Sources {
  /** The directory of the log. Without a log, only the key history of a database can be used. */
  readonly walDir: string | undefined;
  /** The directory with `db` and the databases that a leader has sent, if there is one. */
  readonly snapDir: string | undefined;
  /** A database that the user has named. It is used instead of the databases in that directory. */
  readonly base?: string;
  readonly onProgress?: (progress: ReplayProgress) => void;
  /**
   * Called with the evidence of damage in each of a member's own databases. A database with a
   * proven lost write is not used. `walnut undo` also reports the evidence in each backup that it
   * uses.
   */
  readonly onFindings?: (path: string, findings: Findings) => void;
  /**
   * Called for each database that was tried, and then skipped because it is damaged. `reason` is
   * worded so that it can be part of a longer sentence.
   */
  readonly onPassedOver?: ((reason: string) => void) | undefined;
}

/** A database from which a replay may start. */
export interface BaseFile extends DatabasePoint {
  /** The file to read. It is a copy if a running server has locked the original. */
  readonly path: string;
  /** The path of the original, which messages show. */
  readonly name: string;
  /** The evidence of damage in a member's own file. A backup is examined only when it is used. */
  readonly findings?: Findings;
}

/** The result of `findDatabases`. */
export interface FoundDatabases {
  readonly found: readonly BaseFile[];
  /** A text for each file that cannot be used, with the reason. */
  readonly unusable: readonly string[];
}

/** The suffix of a database that a leader has sent. */
const RECEIVED_SUFFIX = ".snap.db";

/**
 * Lists the databases in the sources. If the user has named a base, that is the only database.
 *
 * @param liveCopyPath where to copy the `db` of a running server. The caller removes that file
 */
export async function findDatabases(
  dependencies: ReplayDependencies,
  { base, snapDir, walDir, onFindings }: Sources,
  liveCopyPath: string,
): Promise<FoundDatabases> {
  if (base !== undefined) return { found: [await readBase(dependencies, base)], unusable: [] };
  if (snapDir === undefined) return { found: [], unusable: [] };

  const found: BaseFile[] = [];
  const unusable: string[] = [];
  for (const path of await listDatabases(dependencies.disk, snapDir)) {
    try {
      const file = await readOrCopy(dependencies, path, liveCopyPath);
      if (!isMemberFile(path)) {
        found.push(file);
        continue;
      }

      const findings = await findingsOf(dependencies, file, walDir);
      onFindings?.(path, findings);
      if (findings.wrongSum === undefined) {
        found.push({ ...file, findings });
      } else {
        // The page checksum proves that the disk has lost a write. After that, not even the
        // consistent index can be trusted. So the log or another file is a better source.
        unusable.push(
          `${path} cannot be used: ${describeError(findings.wrongSum)}. To use it anyway, name it with --base`,
        );
      }
    } catch (error) {
      unusable.push(`${path} cannot be used: ${describeError(error)}`);
    }
  }
  return { found, unusable };
}

/** Lists `db` and the databases that a leader has sent, or the snapshots of an archive. */
async function listDatabases(disk: Disk, directory: string): Promise<string[]> {
  if ((await disk.stat(directory))?.kind !== "folder") return [];
  const entries = await disk.list(directory);
  return entries
    .filter(({ name, kind }) => kind === "file" && (name === PART_NAMES.db || name.endsWith(".db")))
    .map(({ name }) => joinPath(directory, name));
}

/** Whether a database belongs to a data directory, and is not a snapshot in an archive. */
function isMemberFile(path: string): boolean {
  return baseName(path) === PART_NAMES.db || path.endsWith(RECEIVED_SUFFIX);
}

/** Returns the evidence of damage in a base, and examines the file if that was not done yet. */
export async function findingsOf(
  dependencies: ReplayDependencies,
  { path, name, findings }: BaseFile,
  walDir: string | undefined,
): Promise<Findings> {
  if (findings !== undefined) return findings;
  const copy = { disk: dependencies.disk, path };
  return readFindings(dependencies, { path: name, walDir, copy });
}

/**
 * Reads how far a database has applied the log. If a running server has locked the file, it is
 * copied to `liveCopyPath` first, and the result refers to that copy.
 */
export async function readOrCopy(
  dependencies: ReplayDependencies,
  path: string,
  liveCopyPath: string,
): Promise<BaseFile> {
  try {
    return await readBase(dependencies, path);
  } catch (error) {
    const isLocked = error instanceof BoltError && error.code === "BOLT_LOCKED";
    if (!isLocked) throw error;
    await copyBase(dependencies.disk, path, liveCopyPath);
    return readBase(dependencies, liveCopyPath, path);
  }
}

async function readBase(
  { disk, clock }: ReplayDependencies,
  path: string,
  name = path,
): Promise<BaseFile> {
  const point = await readDatabasePoint({ disk, clock }, path);
  return { ...point, path, name };
}

/** Returns the path, beside a scratch database, for the copy of a running server's `db`. */
export function liveCopyOf(scratchPath: string): string {
  return `${scratchPath}.live`;
}

/**
 * Returns the highest consistent index among the databases. The log's entries up to that index are
 * committed. A database that a leader has sent does not count, because it says nothing about the
 * entries in this log.
 */
export function lastAppliedIndex(databases: readonly BaseFile[]): number {
  const ownDatabases = databases.filter(({ name }) => !name.endsWith(RECEIVED_SUFFIX));
  return Math.max(0, ...ownDatabases.map(({ consistentIndex }) => consistentIndex));
}
