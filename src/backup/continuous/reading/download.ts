/**
 * Downloads a snapshot from the backup storage. The object is streamed, and compared with the size
 * and the SHA-256 in its manifest on the way.
 */
import { hexOfBytes } from "../../../base/binary/text.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { mebibytes } from "../../../base/units.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { damaged } from "../format/frame.ts";
import { snapshotKey, type SnapshotName } from "../format/keys.ts";
import type { Manifest } from "../format/records.ts";
import { withUrl } from "./objects.ts";
import type { Timeline } from "./timeline.ts";

/** Unpacked parts are collected up to this size before they are written. */
const WRITE_BYTES = mebibytes(1);

/** A file that drops all writes. */
const DISCARDING_FILE: Pick<DiskFile, "write"> = { write: () => Promise.resolve() };

/**
 * Called for each part of the object, with the size of that part in `bytes`. It may return a
 * promise to slow the download down, or throw to end it.
 */
export type DownloadListener = (progress: {
  done: number;
  total: number;
  bytes: number;
}) => void | Promise<void>;

/**
 * Writes the file of a snapshot, as `snapshot save` does, but without a sync. After an error, the
 * file is incomplete.
 *
 * @throws BackupError, DiskError
 */
export async function downloadSnapshot(
  dependencies: BackupDependencies,
  timeline: Timeline,
  name: SnapshotName,
  path: string,
  onBytes?: DownloadListener,
): Promise<void> {
  const { disk, codec } = dependencies;
  await withCheckedParts(dependencies, timeline, name, onBytes, async (parts, manifest) => {
    const file = await disk.open(path, "replace");
    try {
      await writeParts(file, codec.unpack(parts, manifest.isEncrypted), manifest.plainBytes);
    } finally {
      await file.close();
    }
  });
}

/**
 * Checks that a snapshot can be downloaded, decrypted and decompressed. It keeps nothing.
 *
 * @throws BackupError
 */
export async function unpackSnapshot(
  dependencies: BackupDependencies,
  timeline: Timeline,
  name: SnapshotName,
  onBytes?: DownloadListener,
): Promise<void> {
  const { codec } = dependencies;
  await withCheckedParts(dependencies, timeline, name, onBytes, (parts, manifest) =>
    writeParts(DISCARDING_FILE, codec.unpack(parts, manifest.isEncrypted), manifest.plainBytes),
  );
}

/**
 * Compares the object of a snapshot with its manifest. It unpacks nothing, so it needs no key.
 *
 * @throws BackupError
 */
export async function checkSnapshot(
  dependencies: BackupDependencies,
  timeline: Timeline,
  name: SnapshotName,
  onBytes?: DownloadListener,
): Promise<void> {
  await withCheckedParts(dependencies, timeline, name, onBytes, async (parts) => {
    // Reading the parts to their end is the check.
    for await (const _ of parts);
  });
}

/**
 * Passes the parts of a snapshot's object to `consume`, which must read them to their end. The
 * parts throw if the object differs from its manifest. An error for damage gets the object's URL.
 */
async function withCheckedParts(
  { store, sha256 }: BackupDependencies,
  timeline: Timeline,
  name: SnapshotName,
  onBytes: DownloadListener | undefined,
  consume: (parts: AsyncIterable<Uint8Array>, manifest: Manifest) => Promise<void>,
): Promise<void> {
  const manifest = await timeline.manifest(name);
  const key = snapshotKey(timeline.number, name, manifest.isEncrypted);
  let hasCheckedAll = false;

  async function* checkedParts(): AsyncGenerator<Uint8Array> {
    const parts = await store.read(key);
    if (parts === undefined) throw damaged("it is missing");

    const digest = sha256();
    let bytes = 0;
    for await (const part of parts) {
      bytes += part.length;
      if (bytes > manifest.bytes) throw damaged(`it is larger than its ${manifest.bytes} bytes`);
      digest.update(part);
      await onBytes?.({ done: bytes, total: manifest.bytes, bytes: part.length });
      yield part;
    }

    if (bytes < manifest.bytes) {
      throw damaged(`it is truncated: it has ${bytes} of ${manifest.bytes} bytes`);
    }
    if (hexOfBytes(digest.digest()) !== manifest.sha256) {
      throw damaged("its SHA-256 does not match");
    }
    hasCheckedAll = true;
  }

  try {
    await consume(checkedParts(), manifest);
    if (!hasCheckedAll) throw damaged("its content ends before the object does");
  } catch (error) {
    throw withUrl(store, key, error);
  }
}

/** Writes the parts to a file, and checks that they have exactly `totalBytes`. */
async function writeParts(
  file: Pick<DiskFile, "write">,
  parts: AsyncIterable<Uint8Array>,
  totalBytes: number,
): Promise<void> {
  let pendingParts: Uint8Array[] = [];
  let receivedBytes = 0;
  let writtenBytes = 0;
  for await (const part of parts) {
    receivedBytes += part.length;
    if (receivedBytes > totalBytes) throw damaged(`it holds more than ${totalBytes} bytes`);
    pendingParts.push(part);

    if (receivedBytes - writtenBytes >= WRITE_BYTES || receivedBytes === totalBytes) {
      await file.write(pendingParts, writtenBytes);
      pendingParts = [];
      writtenBytes = receivedBytes;
    }
  }
  if (receivedBytes < totalBytes) throw damaged(`it holds ${receivedBytes} of ${totalBytes} bytes`);
}
