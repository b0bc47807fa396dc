/**
 * Parses and opens the list of sources that `import` and `diff` take. The sources are merged into
 * one, in which each key has the name that it should have in the cluster. An argument `PATH=PREFIX`
 * gives a file or a directory a destination of its own.
 */
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import type { Disk } from "../../../base/platform/disk.ts";
import { mergedSource, movedSource } from "../combine-sources.ts";
import { type EmptySource, reportIfEmpty } from "../empty-source.ts";
import { ImportError } from "../errors.ts";
import type { KeySource } from "../key-source.ts";
import { sortedSource } from "../sort-key-values.ts";
import { invalidFileError } from "../../../readers/key-files/errors.ts";
import type { Clients } from "../../../cli/connection/client-flags.ts";
import { type AnySource, anySourceAt, unsortedKeysOf, withKeys } from "./any-source.ts";
import type { ReadingPlatform } from "../../../cli/sources/damage-notes.ts";
import type { DatabaseFlags } from "../../../cli/sources/backup-flags.ts";

/** One argument of the command. */
export interface ListedSource {
  readonly source: AnySource;
  /**
   * The `PREFIX` of `PATH=PREFIX`, which is put before each key of this source. `--prefix` and
   * `--dest-prefix` do not apply to such a source.
   */
  readonly destination: string | undefined;
}

export interface PrefixFlags {
  readonly prefix?: string;
  readonly destPrefix?: string;
}

/** Returns the prefix with which all keys begin in the cluster. */
export function clusterPrefixOf({ prefix, destPrefix }: PrefixFlags): string {
  return destPrefix ?? prefix ?? "";
}

/**
 * Finds out what kind of source each argument names, without reading its keys.
 *
 * @param near what to do with a directory that is no source itself, but contains a data directory
 *   or is directly inside one. `use` reads that data directory instead. A command that writes must
 *   not guess, and passes `refuse`.
 * @throws CodedError
 */
export async function listSources(
  disk: Disk,
  words: readonly string[],
  near: "use" | "reject",
  flags: PrefixFlags,
): Promise<ListedSource[]> {
  if (words.filter((word) => word === "-").length > 1) {
    throw new ImportError("IMPORT_REFUSED", "only one source can be standard input");
  }

  const list: ListedSource[] = [];
  for (const word of words) {
    const { path, destination } = splitDestination(word);
    if (near === "reject" || path.includes("=")) rejectMissingPath(path);
    const listed = { source: await anySourceAt(disk, path, near), destination };
    const fault = destinationFault(listed, clusterPrefixOf(flags));
    if (fault !== undefined) throw new ImportError("IMPORT_REFUSED", `${word}: ${fault}`);
    list.push(listed);
  }
  return list;
}

/**
 * Rejects a path that does not exist. Otherwise the reader of databases would report it, and would
 * advise naming a snapshot. A word with a colon passes, because it may be an address.
 */
function rejectMissingPath(word: string): void {
  const [path = ""] = word.split("=", 1);
  if (word === "-" || path.includes(":") || existsSync(word)) return;
  throw invalidFileError(path, "no such file or directory");
}

/**
 * Splits `PATH=PREFIX`. A path or a URL may itself contain `=`. So a word that is an existing path
 * is not split, and any other word is split at the first `=` that follows an existing path.
 */
function splitDestination(word: string): { path: string; destination: string | undefined } {
  if (!existsSync(word)) {
    for (const { index } of word.matchAll(/=/g)) {
      const path = word.slice(0, index);
      if (existsSync(path)) return { path, destination: word.slice(index + 1) };
    }
  }
  return { path: word, destination: undefined };
}

/** Returns what is wrong with a source's own destination, if anything is. */
function destinationFault(
  { source, destination }: ListedSource,
  clusterPrefix: string,
): string | undefined {
  if (destination === undefined) return undefined;
  if (source.kind !== "keys") {
    return "only a file or a directory of keys can have its own destination; use --dest-prefix";
  }
  if (destination === "") return "the destination is missing; give a prefix after the =";
  if (destination.startsWith(clusterPrefix)) return undefined;
  return `the destination is not below ${clusterPrefix}; give the whole prefix that these keys have in the cluster`;
}

export interface SourceListOptions {
  readonly flags: DatabaseFlags & PrefixFlags;
  /** Returns the clients for a source that is the URL of a server. */
  readonly clientsFor: (source: AnySource) => Clients | undefined;
  /** Called for a source that has no key to import, once it has been read. It may throw. */
  readonly onEmpty: (empty: EmptySource) => void;
}

/** Runs `work` with the merged keys of all sources. Each source stays open until `work` has ended. */
export function withSourceList<Value>(
  platform: ReadingPlatform,
  list: readonly ListedSource[],
  { flags, clientsFor, onEmpty }: SourceListOptions,
  work: (keys: KeySource) => Promise<Value>,
): Promise<Value> {
  const prefixOf = ({ destination }: ListedSource): string =>
    destination === undefined ? (flags.prefix ?? "") : "";

  /** Watches the keys of a source for being empty, and gives them their names in the cluster. */
  function prepare(listed: ListedSource, keys: KeySource): KeySource {
    const prefix = prefixOf(listed);
    const to = Buffer.from(listed.destination ?? clusterPrefixOf(flags));
    const batches = reportIfEmpty(keys, prefix, onEmpty);
    return movedSource({ ...keys, batches }, Buffer.from(prefix), to);
  }

  // There may be thousands of files. They are sorted together, and only one is open at a time.
  const files: KeySource[] = [];
  const others: ListedSource[] = [];
  for (const listed of list) {
    if (listed.source.kind === "keys") {
      files.push(prepare(listed, unsortedKeysOf(listed.source, Buffer.from(prefixOf(listed)))));
    } else {
      others.push(listed);
    }
  }

  // `withKeys` keeps a source open only during its callback, so that callback opens the next
  // source.
  async function openFrom(index: number, opened: readonly KeySource[]): Promise<Value> {
    const listed = others[index];
    if (listed === undefined) return work(mergedSource(opened));

    const prefix = Buffer.from(prefixOf(listed));
    const keysOptions = { flags, prefix, clients: clientsFor(listed.source) };
    return withKeys(platform, listed.source, keysOptions, (keys) =>
      openFrom(index + 1, [...opened, prepare(listed, keys)]),
    );
  }
  const temporary = { disk: platform.disk, directory: tmpdir() };
  return openFrom(0, files.length === 0 ? [] : [sortedSource(temporary, files)]);
}
