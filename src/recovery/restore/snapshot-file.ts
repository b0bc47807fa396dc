/**
 * Copies and checks the file that `snapshot save` writes: the `db` of one member, followed by its
 * SHA-256. The size of the file tells whether the SHA-256 is there.
 *
 * | bytes       | meaning                                                      |
 * | ----------- | ------------------------------------------------------------ |
 * | 0 to n - 1  | a bolt file; n is a multiple of its page size, so of 512     |
 * | n to n + 31 | SHA-256 of those bytes; missing in a copy of a member's `db` |
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import type { DetailParts } from "../../base/errors.ts";
import { mebibytes } from "../../base/units.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { HEAD_BYTES, maybePackedFault } from "../../storage/bolt/packed-file.ts";
import { RestoreError } from "./errors.ts";

const DIGEST_BYTES = 32;
const SECTOR_BYTES = 512;
const CHUNK_BYTES = mebibytes(1);
/** A copy begins a sync in the background each time that it has written this many bytes. */
const SYNC_INTERVAL_BYTES = mebibytes(32);

/**
 * Calculates a SHA-256. The program passes in the platform's implementation, because that is fast,
 * and a snapshot may be large.
 */
export interface Digest {
  update(bytes: Uint8Array): void;
  digest(): Uint8Array;
}

/**
 * What is wrong with the SHA-256 of a snapshot. `wrong` means that it does not match the content.
 * `cut` means that the file has an impossible size, because it was truncated or extended.
 */
export type DigestFault = "wrong" | "cut";

interface Dependencies {
  readonly disk: Disk;
  readonly sha256: () => Digest;
}

/**
 * Copies the bolt file out of a snapshot, and checks its SHA-256 on the way. The caller must sync
 * the copy.
 *
 * @param skipHashCheck also accepts a file whose SHA-256 is missing or wrong
 * @throws RestoreError `RESTORE_SNAPSHOT_MISSING`, `RESTORE_SNAPSHOT_INVALID`
 */
export async function copyDatabase(
  dependencies: Dependencies,
  sourcePath: string,
  targetPath: string,
  skipHashCheck: boolean,
): Promise<void> {
  const { disk } = dependencies;
  await mustBeFile(disk, sourcePath);

  const source = await disk.open(sourcePath, "read");
  try {
    // 1. Reject a file that must be unpacked first, or that lacks the SHA-256.
    const head = new Uint8Array(HEAD_BYTES);
    source.readNow(head, 0);
    const packedFault = maybePackedFault(head);
    if (packedFault !== undefined) throw invalidSnapshotError(`${sourcePath}: ${packedFault}`);

    const size = await source.size();
    const hasDigest = size % SECTOR_BYTES === DIGEST_BYTES;
    if (!hasDigest && !skipHashCheck) {
      throw invalidSnapshotError({
        finding: "snapshot missing hash but --skip-hash-check=false",
        flag: "skip-hash-check",
      });
    }

    const databaseBytes = hasDigest ? size - DIGEST_BYTES : size;
    const target = await disk.open(targetPath, "create");
    try {
      // 2. Copy and hash the database.
      const digest = skipHashCheck ? undefined : dependencies.sha256();
      await copyAndHash(source, target, databaseBytes, digest);
      if (digest === undefined) return;

      // 3. Compare the result with the stored SHA-256.
      const actual = digest.digest();
      const stored = new Uint8Array(DIGEST_BYTES);
      await source.read(stored, databaseBytes);
      if (stored.some((byte, offset) => byte !== actual[offset])) {
        const detail = `expected sha256 [${stored.join(" ")}], got [${actual.join(" ")}]`;
        throw invalidSnapshotError(detail);
      }
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}

/** @throws RestoreError `RESTORE_SNAPSHOT_MISSING`, with etcdutl's text, unless `path` is a file */
export async function mustBeFile(disk: Disk, path: string): Promise<void> {
  if ((await disk.stat(path))?.kind === "file") return;
  throw new RestoreError("RESTORE_SNAPSHOT_MISSING", `open ${path}: no such file or directory`);
}

/**
 * Checks the SHA-256 of a snapshot. Returns undefined if it is right, or if the file consists of
 * whole sectors, and so has none.
 */
export async function maybeDigestFault(
  dependencies: Dependencies,
  path: string,
): Promise<DigestFault | undefined> {
  const file = await dependencies.disk.open(path, "read");
  try {
    const size = await file.size();
    if (size % SECTOR_BYTES === 0) return undefined;
    if (size % SECTOR_BYTES !== DIGEST_BYTES) return "cut";

    const databaseBytes = size - DIGEST_BYTES;
    const digest = dependencies.sha256();
    const buffer = new Uint8Array(CHUNK_BYTES);
    for (let offset = 0; offset < databaseBytes; offset += CHUNK_BYTES) {
      const chunk = buffer.subarray(0, Math.min(CHUNK_BYTES, databaseBytes - offset));
      const bytesRead = await file.read(chunk, offset);
      if (bytesRead < chunk.length) return "cut";
      digest.update(chunk);
    }

    const stored = new Uint8Array(DIGEST_BYTES);
    await file.read(stored, databaseBytes);
    return equalBytes(stored, digest.digest()) ? undefined : "wrong";
  } finally {
    await file.close();
  }
}

/**
 * Copies the first `byteCount` bytes of a file, and feeds them to `digest`.
 *
 * Two buffers alternate, so that one chunk is read and hashed while the chunk before it is written.
 * Earlier chunks are synced meanwhile, which leaves little work for the caller's sync.
 */
async function copyAndHash(
  source: DiskFile,
  target: DiskFile,
  byteCount: number,
  digest: Digest | undefined,
): Promise<void> {
  const buffers = [new Uint8Array(CHUNK_BYTES), new Uint8Array(CHUNK_BYTES)];
  let pendingWrite = Promise.resolve();
  let pendingSync = Promise.resolve();
  try {
    for (let offset = 0; offset < byteCount; offset += CHUNK_BYTES) {
      const buffer = buffers[(offset / CHUNK_BYTES) % 2]!;
      const chunk = buffer.subarray(0, Math.min(CHUNK_BYTES, byteCount - offset));
      const bytesRead = source.readNow(chunk, offset);
      if (bytesRead < chunk.length) {
        throw invalidSnapshotError(
          `${source.path} became shorter while it was read: use a file that no process is writing`,
        );
      }
      digest?.update(chunk);

      await pendingWrite;
      if (offset > 0 && offset % SYNC_INTERVAL_BYTES === 0) {
        await pendingSync;
        pendingSync = awaitedLater(target.datasync());
      }
      pendingWrite = awaitedLater(target.write([chunk], offset));
    }
    await pendingWrite;
    // If this sync has failed, a later sync would not report the failure again.
    await pendingSync;
  } finally {
    await Promise.allSettled([pendingWrite, pendingSync]);
  }
}

/** Keeps a failure from ending the process as an unhandled rejection before `work` is awaited. */
function awaitedLater(work: Promise<void>): Promise<void> {
  work.catch(() => undefined);
  return work;
}

function invalidSnapshotError(detail: string | DetailParts): RestoreError {
  return new RestoreError("RESTORE_SNAPSHOT_INVALID", detail);
}
