/**
 * Receives the snapshot of a member from `Client.snapshot`, and verifies it on the way. The member
 * sends its database file in parts, and then the file's SHA-256 as a last part.
 */
import { createHash, type Hash } from "node:crypto";
import { mebibytes } from "../base/units.ts";
import type { Client } from "./client.ts";

const SHA256_BYTES = 32;

/** Parts are collected until they have this size, and then written together. */
const WRITE_BATCH_BYTES = mebibytes(1);

export interface ReceivedSnapshot {
  /** Whether the last part matches the file's SHA-256; `missing` if that part is no checksum. */
  readonly checksum: "right" | "wrong" | "missing";
  /** The size of all parts, including the checksum. */
  readonly bytes: number;
  /** The storage version of the file. It is empty if the member runs 3.5. */
  readonly version: string;
}

/**
 * Passes all parts to `write`, including the checksum. A wrong checksum is reported in the result,
 * and is no error.
 *
 * @throws RpcError, and the errors of `write`
 */
export async function receiveSnapshot(
  parts: ReturnType<Client["snapshot"]>,
  write: (parts: Uint8Array[], offset: number) => Promise<void>,
  onProgress: (done: number, total: number) => void,
): Promise<ReceivedSnapshot> {
  const hash = createHash("sha256");
  /** The last part, if it looks like the checksum. It is left out of `hash`. */
  let possibleChecksum: Uint8Array | undefined;
  let version: string | undefined;
  const unwrittenParts: Uint8Array[] = [];
  let writtenBytes = 0;
  let receivedBytes = 0;

  for await (const part of parts) {
    const { blob, remainingBytes } = part;
    version ??= part.version;

    // The last part of the file can look like the checksum, because it has no remaining bytes
    // either. If another part follows, the earlier part belonged to the file after all.
    if (possibleChecksum !== undefined) hash.update(possibleChecksum);
    const looksLikeChecksum = remainingBytes === 0 && blob.length === SHA256_BYTES;
    possibleChecksum = looksLikeChecksum ? blob : undefined;
    if (!looksLikeChecksum) hash.update(blob);

    unwrittenParts.push(blob);
    receivedBytes += blob.length;
    if (receivedBytes - writtenBytes >= WRITE_BATCH_BYTES) {
      await write(unwrittenParts.splice(0), writtenBytes);
      writtenBytes = receivedBytes;
    }
    onProgress(receivedBytes, receivedBytes + remainingBytes);
  }

  await write(unwrittenParts, writtenBytes);
  const checksum = compareChecksum(hash, possibleChecksum);
  return { checksum, bytes: receivedBytes, version: version ?? "" };
}

function compareChecksum(hash: Hash, sent: Uint8Array | undefined): ReceivedSnapshot["checksum"] {
  if (sent === undefined) return "missing";
  return hash.digest().equals(sent) ? "right" : "wrong";
}
