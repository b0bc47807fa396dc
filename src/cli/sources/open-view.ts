/** Opens the `db` of a data directory for `log`, `history` and the other readers of a log. */
import { tmpdir } from "node:os";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { DbView } from "../../readers/log/log-source.ts";
import type { ReadingPlatform } from "./damage-notes.ts";

/**
 * Opens a stable view of a database that a running member may have locked and may be changing. It
 * serves as the `viewOf` of a `DbSource`.
 *
 * @param reading given by a command that continues with what can be salvaged of a damaged database
 */
export async function openView(
  disk: Disk,
  path: string,
  reading?: ReadingPlatform,
): Promise<DbView> {
  const { cloneFile, openStableFile } = await import("../../readers/database/stable-file.ts");
  const { oneFileDisk } = await import("../../readers/database/one-file-disk.ts");
  const { file } = await openStableFile(path, {
    disk,
    temporaryDirectory: tmpdir(),
    clone: cloneFile,
  });

  const viewOf = (opened: DiskFile): DbView => ({
    disk: oneFileDisk(opened),
    close: () => opened.close(),
  });
  const salvage = async (error: unknown): Promise<DbView | undefined> => {
    const { isDamage, maybeSalvage } = await import("../../readers/database/salvaged-file.ts");
    if (reading === undefined || !isDamage(error)) return undefined;
    const salvaged = await maybeSalvage({ ...reading, temporaryDirectory: tmpdir() }, path, file);
    return salvaged === undefined ? undefined : viewOf(salvaged);
  };
  return { ...viewOf(file), salvage };
}
