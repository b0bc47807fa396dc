/** The snapshot file written by real etcd (see golden/README.md). */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const GOLDEN_NAME = "0000000000000003-0000000000000016.snap";

/** The repository's root. */
export const REPOSITORY = join(import.meta.dirname, "../../../..");

export function goldenSnapshot(): Uint8Array {
  return new Uint8Array(
    readFileSync(join(REPOSITORY, "src/storage/snap/test-support/golden", GOLDEN_NAME)),
  );
}
