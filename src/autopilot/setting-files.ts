/** Reads the small files that settings name, and reads and writes those that autopilot keeps. */
import { malformed } from "./errors.js";
import { passwordOfFile } from "../base/password-file.js";
import { textOfFile } from "../base/text-file.js";
import { DiskError, publishFile, type Disk } from "../base/platform/index.js";
import { utf8FromText } from "../base/text.js";
import { kibibytes } from "../base/units.js";
import { MemberError } from "../server/member/index.js";
import { type Reader, readJson } from "../base/json.js";

const FILE_BYTES_MAX = kibibytes(64);

/** The text, whose lines end with LF. @throws MemberError `OPTIONS_INVALID` */
export async function readSettingFile(disk: Disk, flag: string, path: string): Promise<string> {
  return textOfFile(await readBytes(disk, flag, path));
}

/** The password in the file of `--autopilot-root-password-file`. @throws MemberError `OPTIONS_INVALID` */
export async function readRootPassword(disk: Disk, path: string): Promise<string> {
  return passwordOfFile(await readBytes(disk, "--autopilot-root-password-file", path)).password;
}

async function readBytes(disk: Disk, flag: string, path: string): Promise<Uint8Array> {
  try {
    const file = await disk.open(path, "read");
    try {
      const size = await file.size();
      if (size > FILE_BYTES_MAX) {
        throw new MemberError(
          "OPTIONS_INVALID",
          `${flag} ${path}: it has ${size} bytes, the limit is ${FILE_BYTES_MAX}`,
        );
      }
      const bytes = new Uint8Array(size);
      return bytes.subarray(0, await file.read(bytes, 0));
    } finally {
      await file.close();
    }
  } catch (cause) {
    if (!(cause instanceof DiskError)) throw cause;
    throw new MemberError("OPTIONS_INVALID", `${flag}: ${cause.detail}`, { cause });
  }
}

/** Undefined if there is no such file. @throws CodedError */
export async function maybeReadJson<Value>(disk: Disk, path: string, read: Reader<Value>): Promise<Value | undefined> {
  if ((await disk.stat(path)) === undefined) return undefined;
  return readJson(await readSettingFile(disk, "a file of autopilot", path), read, path, malformed);
}

/** @throws DiskError */
export function writeJson(disk: Disk, path: string, value: object): Promise<void> {
  return publishFile(disk, `${path}.tmp`, path, (file) => file.write([utf8FromText(`${JSON.stringify(value)}\n`)], 0));
}
