/**
 * Recordings of real etcd (see golden/README.md). Compiled tests run in dist/, the files are in
 * src/.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The repository's root, relative to this file. */
export const REPOSITORY = join(import.meta.dirname, "../../../..");

export function golden(
  name:
    | "message-3.5.30.stream"
    | "append-3.5.30.stream"
    | "snapshot-head-3.5.30.bin"
    | "snapshot-request-3.5.30.txt",
): Uint8Array {
  return new Uint8Array(
    readFileSync(join(REPOSITORY, "src/server/peer/test-support/golden", name)),
  );
}
