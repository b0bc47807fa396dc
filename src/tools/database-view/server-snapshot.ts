/** Fetches the database of a running server, as `snapshot save` does, into a temporary file. */
import { createHash } from "node:crypto";
import { mebibytes } from "../../base/units.js";
import type { Client } from "../../client/index.js";
import { DiskError, type Disk, type DiskFile } from "../../base/platform/disk.js";
import { ViewError } from "./errors.js";
import { createTemporary } from "./temporary-file.js";

const SHA256_BYTES = 32;
/** Bytes that are gathered before they are written. */
const WRITE_BYTES = mebibytes(1);

/**
 * @param onProgress called with the bytes received and their total
 * @throws ViewError `VIEW_TRANSFER`, `VIEW_NO_SPACE`; RpcError
 */
export async function fetchSnapshot(
  client: Client,
  endpoint: string,
  { disk, temporaryFolder }: { readonly disk: Disk; readonly temporaryFolder: string },
  onProgress: (done: number, total: number) => void = () => undefined,
): Promise<DiskFile> {
  const file = await createTemporary(disk, temporaryFolder);
  try {
    await receive(client, endpoint, file, onProgress);
    return file;
  } catch (error) {
    await file.close();
    if (!(error instanceof DiskError) || error.code !== "DISK_FULL") throw error;
    const detail = `${temporaryFolder} has no space for the database of ${endpoint}: set TMPDIR to a folder with enough space`;
    throw new ViewError("VIEW_NO_SPACE", detail, { cause: error });
  }
}

async function receive(
  client: Client,
  endpoint: string,
  file: DiskFile,
  onProgress: (done: number, total: number) => void,
): Promise<void> {
  const hash = createHash("sha256");
  let digest: Uint8Array | undefined;
  let gathered: Uint8Array[] = [];
  let [written, waiting] = [0, 0];
  const flush = async (): Promise<void> => {
    await file.write(gathered, written);
    written += waiting;
    gathered = [];
    waiting = 0;
  };
  for await (const { blob, remainingBytes } of client.snapshot(endpoint)) {
    // The checksum is the last message. The last part of the file has no remaining bytes either.
    if (digest !== undefined) hash.update(digest);
    digest = remainingBytes === 0 && blob.length === SHA256_BYTES ? blob : undefined;
    if (digest === undefined) hash.update(blob);
    gathered.push(blob);
    waiting += blob.length;
    if (waiting >= WRITE_BYTES) await flush();
    onProgress(written + waiting, written + waiting + remainingBytes);
  }
  await flush();
  if (digest !== undefined && hash.digest().equals(digest)) return;
  const why = digest === undefined ? "ended early" : "does not match its SHA-256";
  throw new ViewError("VIEW_TRANSFER", `the snapshot of ${endpoint} ${why}: run the command again`);
}
