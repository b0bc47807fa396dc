/**
 * Downloads the database of a running server into a temporary file, as `snapshot save` does.
 * Commands such as `walnut sizes` need the whole file, and not only the newest values.
 */
import { receiveSnapshot } from "../../client/receive-snapshot.ts";
import type { Client } from "../../client/client.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { ViewError } from "./errors.ts";
import { createTemporaryFile } from "./temporary-file.ts";

/**
 * Downloads a snapshot, and verifies its checksum. Closing the returned file frees its space.
 *
 * @param onProgress Called with the bytes received so far and the size of the snapshot.
 * @throws ViewError `VIEW_TRANSFER` or `VIEW_NO_SPACE`, or RpcError.
 */
export async function fetchSnapshot(
  client: Client,
  endpoint: string,
  { disk, temporaryDirectory }: { readonly disk: Disk; readonly temporaryDirectory: string },
  onProgress: (done: number, total: number) => void = () => undefined,
): Promise<DiskFile> {
  const file = await createTemporaryFile(disk, temporaryDirectory);
  try {
    const { checksum } = await receiveSnapshot(
      client.snapshot(endpoint),
      (parts, at) => file.write(parts, at),
      onProgress,
    );
    if (checksum === "right") return file;
    // The checksum is the last part of a snapshot, so a transfer without it is incomplete.
    const why = checksum === "missing" ? "ended early" : "does not match its SHA-256";
    throw new ViewError(
      "VIEW_TRANSFER",
      `the snapshot of ${endpoint} ${why}: run the command again`,
    );
  } catch (error) {
    await file.close();
    const isDiskFull = error instanceof DiskError && error.code === "DISK_FULL";
    if (!isDiskFull) throw error;

    const detail = `${temporaryDirectory} has no space for the database of ${endpoint}: set TMPDIR to a directory with enough space`;
    throw new ViewError("VIEW_NO_SPACE", detail, { cause: error });
  }
}
