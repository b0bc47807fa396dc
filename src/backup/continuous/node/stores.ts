/**
 * Helpers that a backup's two kinds of storage (`s3/`, `directory/`) share with each other, and
 * with its compression and encryption (`codec/`).
 */
import { escapeLine } from "../../../base/display/control-characters.ts";
import { seconds } from "../../../base/units.ts";
import { BackupError } from "../../service/errors.ts";

/** A stream of bytes, in parts of any size. */
export type Parts = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** A request that makes no progress for this long fails. */
export const STALL_MS = seconds(10);

const QUOTE_LENGTH_MAX = 300;

/** Compares two keys in the order of S3's listings, which is the order of their UTF-8 bytes. */
export function compareKeys(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

/** Makes untrusted text safe to quote in a message: one line of bounded length. */
export function printable(text: string): string {
  return escapeLine(text.slice(0, QUOTE_LENGTH_MAX)) + (text.length > QUOTE_LENGTH_MAX ? "…" : "");
}

/** Returns the error for a request to a store that was closed. */
export function stoppedError(url: string): BackupError {
  return new BackupError("BACKUP_STOPPED", `the requests to ${url} were canceled`);
}

/**
 * Copies a stream into blocks of exactly `blockBytes`, except for the last block. No block is
 * empty, and each block stays valid.
 */
export async function* blocksOf(parts: Parts, blockBytes: number): AsyncGenerator<Buffer, void> {
  // Most objects are far smaller than a block, so the first block grows as it is filled.
  let block: Buffer = Buffer.alloc(0);
  let usedBytes = 0;
  for await (const part of parts) {
    let offset = 0;
    while (offset < part.length) {
      const piece = part.subarray(offset, offset + blockBytes - usedBytes);
      const neededBytes = usedBytes + piece.length;
      if (neededBytes > block.length) {
        const newBytes = Math.min(blockBytes, Math.max(neededBytes, 4 * block.length));
        const larger = Buffer.allocUnsafe(newBytes);
        block.copy(larger, 0, 0, usedBytes);
        block = larger;
      }

      block.set(piece, usedBytes);
      usedBytes += piece.length;
      offset += piece.length;

      if (usedBytes === blockBytes) {
        yield block;
        block = Buffer.allocUnsafe(blockBytes);
        usedBytes = 0;
      }
    }
  }
  if (usedBytes > 0) yield block.subarray(0, usedBytes);
}
