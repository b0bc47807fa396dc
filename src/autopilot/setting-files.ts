/**
 * File helpers of autopilot. This module reads the password of etcd's user root, and the JSON files
 * that autopilot keeps.
 */
import { malformed } from "./errors.ts";
import { passwordOfFile } from "../base/input/password-file.ts";
import type { Disk } from "../base/platform/disk.ts";
import { readSettingBytes, readSettingFile } from "../server/member/setting-file.ts";
import { type Reader, readJson } from "../base/input/json.ts";

/**
 * Reads the password from the file of `--autopilot-root-password-file`.
 *
 * @throws MemberError `OPTIONS_INVALID`
 */
export async function readRootPassword(disk: Disk, path: string): Promise<string> {
  const bytes = await readSettingBytes(disk, "--autopilot-root-password-file", path);
  return passwordOfFile(bytes).password;
}

/**
 * Reads a JSON file, and checks its shape. Returns undefined if there is no such file.
 *
 * @throws CodedError if the file cannot be read, or is malformed
 */
export async function maybeReadJson<Value>(
  disk: Disk,
  path: string,
  read: Reader<Value>,
): Promise<Value | undefined> {
  if ((await disk.stat(path)) === undefined) return undefined;
  return readJson(await readSettingFile(disk, "a file of autopilot", path), read, path, malformed);
}
