/**
 * Autopilot restores the backup when all members are empty, unless the backup's owner still runs. A
 * member that has seen the owner running records that in a file, the owner note, and restores
 * nothing while the file exists.
 *
 * Without the file, the member would take the backup over as soon as the owner is down for a while.
 * A person deletes the file to allow the restore.
 */
import { crc32c } from "../../base/binary/crc32c.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { publishFile } from "../../base/platform/publish.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import { makeDirectoryWithParents } from "../../server/member/start/steps/directories.ts";

export class OwnerNote {
  /** The file's name depends on the URL, so the note no longer applies once the URL is corrected. */
  readonly path: string;
  readonly #disk: Disk;
  readonly #dataDir: string;
  readonly #url: string;

  constructor(disk: Disk, dataDir: string, url: string) {
    this.path = joinPath(dataDir, `backup-in-use-${crc32c(0, utf8FromText(url)).toString(16)}.txt`);
    this.#disk = disk;
    this.#dataDir = dataDir;
    this.#url = url;
  }

  async exists(): Promise<boolean> {
    return (await this.#disk.stat(this.path)) !== undefined;
  }

  async write(): Promise<void> {
    const text = `Another cluster was using the backup at ${this.#url}. Autopilot does not restore that backup while this file exists.\n`;
    await makeDirectoryWithParents(this.#disk, this.#dataDir);
    await publishFile(this.#disk, `${this.path}.tmp`, this.path, (file) =>
      file.write([utf8FromText(text)], 0),
    );
  }

  async remove(): Promise<void> {
    if (!(await this.exists())) return;
    await this.#disk.removeFile(this.path);
    await this.#disk.syncFolder(this.#dataDir);
  }
}
