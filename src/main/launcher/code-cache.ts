/**
 * Stores the compiled code of the bundle between two starts. Without it, V8 spends a third of a
 * start on compiling.
 *
 * The cache holds code that will run, which brings two dangers:
 *
 * - The code could be stale or incomplete. V8 checks only its own version, its flags and the length
 *   of the source. So a cache belongs to one build of the command and one Node binary, records the
 *   size and time of each source file, and is synced before it gets its name.
 * - Another user could change the code. So the cache must be as hard to change as the command. It
 *   lies beside the command or in the user's own cache directory, and its owner and mode are
 *   checked.
 *
 * Without a usable cache, the command only starts more slowly. So no failure here is reported.
 *
 * A cache file has these parts:
 *
 * 1. the offset of part 3, in 4 bytes, little-endian;
 * 2. the `Header` as JSON, padded with spaces;
 * 3. the compiled code of each file, aligned to 8 bytes.
 */
import {
  accessSync,
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname, isAbsolute, join } from "node:path";

/** V8 makes a copy of compiled code that does not begin at a multiple of this. */
const ALIGNMENT = 8;
const HEADER_OFFSET = 4;

const WRITABLE_BY_OTHERS = 0o022;
const FILE_MODE = 0o644;

/** The compiled code of one source file. */
export interface CompiledFile {
  /** The `stampOf` the source. If the source has changed since, the code must not be used. */
  readonly stamp: string;
  readonly data: Uint8Array;
}

/** Where the code of one file lies. `offset` counts from the end of the padded header. */
type HeaderEntry = readonly [name: string, stamp: string, offset: number, size: number];

interface Header {
  /** The `cacheKey` of the process that has written the cache. */
  readonly key: string;
  readonly files: readonly HeaderEntry[];
}

/**
 * Returns a text that identifies the command's build, the Node binary and V8's flags. A cache is
 * used only if it has the same key.
 */
export function cacheKey(build: string, v8Tag: number): string {
  const { size, mtimeMs } = statSync(process.execPath);
  return [build, process.version, process.arch, v8Tag, size, mtimeMs].join(" ");
}

/** Returns the size and the modification time of a file, as one text. */
export function stampOf(path: string): string {
  const { size, mtimeMs } = statSync(path);
  return `${size} ${mtimeMs}`;
}

/**
 * Returns the directories in which a cache may lie, in the order of preference: beside the command,
 * and in the user's cache directory. Returns none on a system whose files have no user IDs.
 */
export function cacheDirectories(
  bundleDirectory: string,
  environment: NodeJS.ProcessEnv = process.env,
): string[] {
  const uid = process.getuid?.();
  if (uid === undefined) return [];

  const besideCommand = join(bundleDirectory, "cache");
  // Root uses no home directory, because under `sudo` it may be that of another user.
  if (uid === 0) return [besideCommand];

  const { XDG_CACHE_HOME: cacheHome = "", HOME: home = "" } = environment;
  if (isAbsolute(cacheHome)) return [besideCommand, join(cacheHome, "walnut")];
  if (isAbsolute(home)) return [besideCommand, join(home, ".cache", "walnut")];
  return [besideCommand];
}

/** Reads the first usable cache with this name. Returns an empty map if there is none. */
export function readCodeCache(
  directories: readonly string[],
  name: string,
  key: string,
): Map<string, CompiledFile> {
  for (const directory of directories) {
    try {
      const files = maybeDecodeCache(readTrustedFile(directory, name), key);
      if (files !== undefined) return files;
    } catch {
      // The cache is missing, unreadable or not trusted, so try the next directory.
    }
  }
  return new Map();
}

/** Writes a cache into the first usable directory. Returns whether it has succeeded. */
export function writeCodeCache(
  directories: readonly string[],
  name: string,
  key: string,
  files: ReadonlyMap<string, CompiledFile>,
): boolean {
  const directory = directories.find(prepareDirectory);
  if (directory === undefined) return false;

  const temporaryPath = join(directory, `${name}.${process.pid}.tmp`);
  try {
    const fd = openSync(temporaryPath, "wx", FILE_MODE);
    try {
      for (const part of encodeCache(key, files)) {
        let offset = 0;
        while (offset < part.length) offset += writeSync(fd, part, offset);
      }
      // Under its final name the file must be complete, even after a power failure.
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
    renameSync(temporaryPath, join(directory, name));
    return true;
  } catch {
    // The disk may be full.
    rmSync(temporaryPath, { force: true });
    return false;
  }
}

/** Like `writeCodeCache`, but writes and syncs without blocking the event loop of a server. */
export async function writeCodeCacheAsync(
  directories: readonly string[],
  name: string,
  key: string,
  files: ReadonlyMap<string, CompiledFile>,
): Promise<boolean> {
  const directory = directories.find(prepareDirectory);
  if (directory === undefined) return false;

  const temporaryPath = join(directory, `${name}.${process.pid}.tmp`);
  try {
    const file = await open(temporaryPath, "wx", FILE_MODE);
    try {
      for (const part of encodeCache(key, files)) await file.writeFile(part);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporaryPath, join(directory, name));
    return true;
  } catch {
    // The disk may be full. A temporary file that cannot be removed is never read.
    await rm(temporaryPath, { force: true }).catch(() => undefined);
    return false;
  }
}

/** Reads a file. Throws if another user could have changed the file or its directory. */
function readTrustedFile(directory: string, name: string): Buffer {
  mustBeTrusted(directory, lstatSync(directory));
  const fd = openSync(join(directory, name), constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    mustBeTrusted(name, fstatSync(fd));
    return readFileSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Throws unless only this user and root can change the file or directory. */
function mustBeTrusted(
  path: string,
  { uid, mode }: { readonly uid: number; readonly mode: number },
): void {
  const hasTrustedOwner = uid === 0 || uid === process.getuid?.();
  if (!hasTrustedOwner || (mode & WRITABLE_BY_OTHERS) !== 0) {
    throw new Error(`${path} can be changed by other users`);
  }
}

/** Creates the directory if it is missing, and returns whether a cache may be written into it. */
function prepareDirectory(directory: string): boolean {
  try {
    if (isInDataDirectory(directory)) return false;
    mkdirSync(directory, { recursive: true, mode: 0o755 });
    mustBeTrusted(directory, lstatSync(directory));
    accessSync(directory, constants.W_OK);
    return true;
  } catch {
    // The installation may be read-only.
    return false;
  }
}

/**
 * Whether the path lies in a data directory, which belongs to its member alone. That can happen
 * because the data directory of a service may also be its home directory.
 *
 * The names are not imported from `storage/data-directory/`, because this file runs before any
 * other module is loaded.
 */
function isInDataDirectory(path: string): boolean {
  for (let ancestor = path; dirname(ancestor) !== ancestor; ancestor = dirname(ancestor)) {
    const snapDirectory = statSync(join(ancestor, "member", "snap"), { throwIfNoEntry: false });
    if (snapDirectory !== undefined) return true;
  }
  return false;
}

/** Returns the files of a cache, or undefined if it has another key or the wrong length. */
function maybeDecodeCache(bytes: Buffer, key: string): Map<string, CompiledFile> | undefined {
  const codeStart = bytes.readUInt32LE(0);
  const header = JSON.parse(bytes.toString("utf8", HEADER_OFFSET, codeStart)) as Header;
  const [, , lastOffset = 0, lastSize = 0] = header.files.at(-1) ?? [];
  const isComplete = codeStart + lastOffset + lastSize === bytes.length;
  if (header.key !== key || !isComplete) return undefined;

  const files = new Map<string, CompiledFile>();
  for (const [name, stamp, offset, size] of header.files) {
    const start = codeStart + offset;
    files.set(name, { stamp, data: bytes.subarray(start, start + size) });
  }
  return files;
}

/** Returns the bytes of a cache file, in parts that are to be written one after the other. */
function encodeCache(key: string, files: ReadonlyMap<string, CompiledFile>): Uint8Array[] {
  const entries: HeaderEntry[] = [];
  const codeParts: Uint8Array[] = [];
  let end = 0;
  for (const [name, { stamp, data }] of files) {
    const offset = alignUp(end);
    const padding = new Uint8Array(offset - end);
    entries.push([name, stamp, offset, data.length]);
    codeParts.push(padding, data);
    end = offset + data.length;
  }

  const json = JSON.stringify({ key, files: entries } satisfies Header);
  const header = Buffer.alloc(alignUp(HEADER_OFFSET + Buffer.byteLength(json)), " ");
  header.writeUInt32LE(header.length, 0);
  header.write(json, HEADER_OFFSET);
  return [header, ...codeParts];
}

function alignUp(offset: number): number {
  return Math.ceil(offset / ALIGNMENT) * ALIGNMENT;
}
