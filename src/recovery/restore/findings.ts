/**
 * Looks for damage in a `db` or a snapshot that merely reading the file does not reveal. Every tool
 * asks here, so that all tools report the same.
 *
 * When a disk loses a write, the page keeps its older content. That page is well-formed and has a
 * right checksum, but keys are missing or out of date. There are three kinds of evidence:
 *
 * - Walnut stores the sum of all page checksums in the meta page. A wrong sum proves a lost write.
 * - A file from etcd or an earlier release has no such sum. A gap in its revisions suggests a lost
 *   write, but does not prove it. The manual calls such suspected corruption a sign.
 * - A wrong SHA-256 at the end of a snapshot proves other damage: the file has changed since it was
 *   saved.
 */
import { CodedError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { silentLog } from "../../base/platform/log.ts";
import { mebibytes } from "../../base/units.ts";
import { unlessRejected } from "../../server/member/start/unless-rejected.ts";
import type { BoltDatabase } from "../../storage/bolt/database.ts";
import type { BoltError } from "../../storage/bolt/errors.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { dataDirOfDb, layoutOf } from "../../storage/data-directory/layout.ts";
import { reachOfLogAlone } from "../../storage/wal/history.ts";
import { salvageHistory } from "../../storage/wal/history/salvage-history.ts";
import { readGaps } from "./revision-gaps.ts";
import { maybeDigestFault, type Digest, type DigestFault } from "./snapshot-file.ts";
import { readV2Index } from "./v2-content.ts";

/**
 * Evidence that suggests corruption, but does not prove it. It is only reported: it stops no start
 * and no restore, and autopilot does not act on it.
 */
export interface SuspectedCorruption {
  readonly kind: "revision-gap";
  /** The first revision after the missing changes. */
  readonly revision: number;
  /** What was seen, as a clause that follows the name of the file. */
  readonly text: string;
}

/** The evidence of damage in one file. */
export interface Findings {
  /** The error `BOLT_PAGE_SUM`, if the sum of the page checksums proves a lost write. */
  readonly wrongSum: BoltError | undefined;
  /** The suspected corruption. It is not searched for if `wrongSum` is set. */
  readonly signs: readonly SuspectedCorruption[];
  /** Set if the SHA-256 of a snapshot was checked, and is not right. */
  readonly digestFault?: DigestFault | undefined;
}

/** Where a file is. If it is the `db` of a data directory, the log there helps to judge a gap. */
export interface FileLocation {
  readonly path: string;
  /** The directory of that log, if it is not in the data directory. */
  readonly walDir?: string | undefined;
}

/** The options of `readFindings`. */
export interface FindingsOptions extends FileLocation {
  /** A copy of the file, which is read in place of `path`. */
  readonly copy?: { readonly disk: Disk; readonly path: string };
  /** The transaction to read. By default, it is the newest transaction. */
  readonly txid?: number | undefined;
  /** Set if the whole file has just passed a check, so that its pages need not be summed again. */
  readonly isChecked?: boolean;
}

interface Dependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  /**
   * Without this function, the SHA-256 of a snapshot is not checked. Leave it out only for the `db`
   * of a member, or for a file whose SHA-256 was checked already.
   */
  readonly sha256?: () => Digest;
}

export const NO_FINDINGS: Findings = { wrongSum: undefined, signs: [] };

/** The last advice in an error about a damaged file. */
export const ACCEPT_LOSS = "If nothing else is left, add --accept-loss to use the damaged one";

const COMPARE_ADVICE =
  "To settle it, compare the keys with those of another member or a backup: walnut diff.";

const CACHE_BYTES = mebibytes(4);

/**
 * Examines a file. It reports no findings for a file that is locked or has a malformed page,
 * because the tool gets that error when it reads the file.
 *
 * @throws DiskError
 */
export async function readFindings(
  dependencies: Dependencies,
  options: FindingsOptions,
): Promise<Findings> {
  const findings = await unlessRejected(() => mustReadFindings(dependencies, options));
  return findings ?? NO_FINDINGS;
}

/**
 * Examines a file like `readFindings`, but fails if that is not possible.
 *
 * @throws BoltError if the file is locked, or if a page that is summed is malformed
 * @throws DiskError
 */
export async function mustReadFindings(
  dependencies: Dependencies,
  options: FindingsOptions,
): Promise<Findings> {
  const { clock, sha256 } = dependencies;
  const { disk, path } = options.copy ?? { disk: dependencies.disk, path: options.path };
  const database = await openBolt({ disk, clock, log: silentLog }, path, {
    readOnly: true,
    loadFreeList: false,
    pageSum: options.isChecked === true ? undefined : "replace",
    cacheBytes: CACHE_BYTES,
    txid: options.txid,
  });
  try {
    const findings = await findingsIn(dependencies, database, options);
    // A SHA-256 means nothing in a member's `db`. If a snapshot was copied into a data directory,
    // the file keeps its old SHA-256 while the member writes to it.
    if (sha256 === undefined || dataDirOfDb(options.path) !== undefined) return findings;

    const digestFault = await maybeDigestFault({ disk, sha256 }, path);
    return digestFault === undefined ? findings : { ...findings, digestFault };
  } finally {
    await database.close();
  }
}

/**
 * Looks for a lost write in a file that was opened with `pageSum: "replace"`. It does not check the
 * SHA-256.
 *
 * @throws DiskError
 */
export async function findingsIn(
  dependencies: Dependencies,
  database: BoltDatabase,
  location: FileLocation,
): Promise<Findings> {
  if (database.replacedSum !== undefined) return { wrongSum: database.replacedSum, signs: [] };

  const read = database.beginRead();
  try {
    const signs = await unlessRejected(() => findSuspectGaps(dependencies, read, location));
    return { wrongSum: undefined, signs: signs ?? [] };
  } finally {
    read.end();
  }
}

/**
 * Reports at most one gap in the revisions. A server stores a row for every change since the last
 * compaction. The only other writer is `etcdctl migrate` of etcd 3.4, so a gap suggests corruption
 * unless that command can have left it.
 */
async function findSuspectGaps(
  dependencies: Dependencies,
  read: ReadTransaction,
  location: FileLocation,
): Promise<SuspectedCorruption[]> {
  // A right sum that the file has had since it was empty proves that no write was lost.
  const hasOriginalSum = read.state.meta.treeSum?.isAdopted === false;
  if (hasOriginalSum) return [];

  const gaps = await readGaps(dependencies.clock, read);
  if (gaps.length === 0) return [];

  const migratedRevisionMax = await readMigratedRevisionMax(dependencies, location);
  const suspectGap = gaps.find((gap) => !gap.mayBeMigrated || gap.revision > migratedRevisionMax);
  if (suspectGap === undefined) return [];

  const { revision } = suspectGap;
  const text = `lacks changes before revision ${revision} that no compaction has removed, so a disk may have lost a write`;
  return [{ kind: "revision-gap", revision, text }];
}

/**
 * Returns the highest revision that `etcdctl migrate` can have written, which is the index of the
 * v2 store. Returns Infinity unless the log is complete from the cluster's first entry: a restore
 * drops the v2 store, and a log that begins later does not show whether there was a v2 store.
 */
async function readMigratedRevisionMax(
  dependencies: Dependencies,
  location: FileLocation,
): Promise<number> {
  const dataDir = dataDirOfDb(location.path);
  if (dataDir === undefined) return Infinity;

  const { walDir } = layoutOf(dataDir, location.walDir);
  try {
    const { history } = await salvageHistory(dependencies, walDir);
    const isLogComplete = reachOfLogAlone(history) >= history.lastIndex;
    if (!isLogComplete) return Infinity;
    return await readV2Index({ ...dependencies, log: silentLog }, walDir);
  } catch (error) {
    // Without a readable log, `db` is judged like a snapshot.
    if (error instanceof CodedError) return Infinity;
    throw error;
  }
}

/** Describes suspected corruption in one sentence. */
export function describeSuspectedCorruption(
  fileName: string,
  { text }: SuspectedCorruption,
): string {
  return `Possibly damaged: ${fileName} ${text}.`;
}

/** Describes a proven lost write, as a clause. */
export function describeWrongSum(fileName: string): string {
  return `one of the pages of ${fileName} is not the one that was written (BOLT_PAGE_SUM), so any key, lease, user or role may be missing or out of date`;
}

/** Describes a fault of the SHA-256, as a clause. */
export function describeDigestFault(fileName: string, fault: DigestFault): string {
  const problem =
    fault === "wrong" ? "does not match its content" : "is cut off, or other bytes were appended";
  return `the SHA-256 at the end of ${fileName} ${problem}, so any key or value may have changed since the snapshot was saved`;
}

/** Returns a line for each finding, which also says what to do about it. */
export function describeFindings(fileName: string, findings: Findings): string[] {
  const { wrongSum, signs, digestFault } = findings;
  const lines: string[] = [];
  if (wrongSum !== undefined) {
    lines.push(
      `Damaged: ${describeWrongSum(fileName)}. Prefer another member or an older backup; walnut diff shows how their keys differ.`,
    );
  }
  if (digestFault !== undefined) {
    lines.push(
      `Damaged: ${describeDigestFault(fileName, digestFault)}. A restore rejects it: copy it again, or use another snapshot.`,
    );
  }
  for (const suspicion of signs) {
    lines.push(`${describeSuspectedCorruption(fileName, suspicion)} ${COMPARE_ADVICE}`);
  }
  return lines;
}
