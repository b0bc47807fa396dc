/**
 * Resolves and reads the sources of `import` and `diff`. Besides the sources with a database, these
 * commands accept files and directories of keys, and the running cluster of a cluster directory.
 *
 * So almost any path could be read as keys, and the danger is to mistake something else for them: a
 * damaged data directory, a disk that is not mounted, or a directory with private keys.
 */
import { existsSync, readdirSync, type Stats } from "node:fs";
import { stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { counted } from "../../../base/display/counted.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { RpcError } from "../../../client/errors.ts";
import { dataDirsNear } from "../../../storage/data-directory/nearby.ts";
import { holdsDatabase } from "../../../readers/database/database-content.ts";
import { DatabaseFile } from "../../../readers/database/database-file.ts";
import { openKeyValues } from "../../../readers/database/open.ts";
import type { KeyValueSource } from "../../../readers/database/key-value-source.ts";
import type { KeySource, SourceKeyValue } from "../key-source.ts";
import { sortedSource } from "../sort-key-values.ts";
import { SourceError } from "../../../readers/source/source-parts.ts";
import { findSource, type Source } from "../../../readers/source/source.ts";
import { HiddenPaths } from "../../../readers/key-files/hidden-paths.ts";
import {
  hasKeyFileName,
  readKeyFile,
  readKeyStream,
} from "../../../readers/key-files/read-keys.ts";
import { FILES } from "../../../config/cluster-dir/layout.ts";
import { processIo } from "../../../cli/io/command-io.ts";
import { type Clients, globalsOf } from "../../../cli/connection/client-flags.ts";
import { openClient } from "../../../cli/connection/global-flags.ts";
import { note, shownKey } from "../../../cli/print/print.ts";
import { openBar, withBar } from "../../../cli/print/progress.ts";
import type { DatabaseFlags } from "../../../cli/sources/backup-flags.ts";
import type { ReadingPlatform } from "../../../cli/sources/damage-notes.ts";
import { withKeyLocation } from "../../../cli/sources/key-location.ts";
import { sourceAt, sourceOrServerAt } from "../../../cli/sources/source.ts";

const STANDARD_INPUT = "-";

/**
 * Each row lists the files that together mark a directory with private keys, which must never
 * become values. The rows are for the directories of `walnut init`, of the Helm chart, and of
 * `walnut certificate`.
 */
const PRIVATE_KEY_MARKERS = [
  [FILES.configuration, FILES.members],
  [FILES.client.keys],
  ["ca.pem", "cert.pem", "key.pem"],
];

/** A YAML or JSON map, JSON lines, a directory with a file for each key, or standard input. */
interface KeyFileSource {
  readonly kind: "keys";
  readonly given: string;
  readonly isDirectory?: boolean;
}

export type AnySource =
  | Source
  | KeyFileSource
  /** A cluster directory, which stands for its running cluster. */
  | { readonly kind: "cluster"; readonly given: string };

/**
 * What to do with a path that is no data directory, but has one near it. A command that writes must
 * not guess, so it rejects the path.
 */
type NearbyDataDir = "use" | "reject";

export interface KeysOptions {
  readonly flags: DatabaseFlags;
  readonly prefix: Uint8Array;
  /** Must be given if the source is the URL of a server. */
  readonly clients: Clients | undefined;
}

/** Whether it is one of the sources that all other commands know, too. */
export function hasDatabase(source: AnySource): source is Source {
  return source.kind !== "keys" && source.kind !== "cluster";
}

/**
 * Resolves an argument of `import` or `diff` to a source.
 *
 * @throws SourceError
 */
export async function anySourceAt(
  disk: Disk,
  given: string,
  nearby: NearbyDataDir,
): Promise<AnySource> {
  if (given === STANDARD_INPUT) return { kind: "keys", given };

  // If the path cannot be examined, the reader for its kind of source explains why.
  const stats = await stat(given).catch(() => undefined);
  if (stats?.isDirectory() === true) return directorySourceAt(disk, given, nearby);

  const hasKeys =
    stats === undefined
      ? hasKeyFileName(given) && !given.includes("://")
      : await isKeyFile(disk, given, stats);
  if (hasKeys) return { kind: "keys", given };

  // An address without its scheme gets the same advice as in other commands.
  const endsWithPort = /:\d+$/.test(given);
  if (nearby === "use" || endsWithPort) return sourceOrServerAt(disk, given);
  return sourceAt(disk, given, "never");
}

/** Decides what a directory is. The first case that applies decides. */
async function directorySourceAt(
  disk: Disk,
  given: string,
  nearby: NearbyDataDir,
): Promise<AnySource> {
  const path = resolve(given);
  const dataDirs = await dataDirsNear(disk, path);
  const has = (name: string): boolean => existsSync(resolve(given, name));

  // A data directory inside a cluster directory may be outdated, so the cluster is preferred.
  const isClusterDir =
    dataDirs.length === 0
      ? hasPrivateKeys(has)
      : has(FILES.client.keys) && !dataDirs.includes(path);
  if (isClusterDir) return { kind: "cluster", given };
  if (nearby === "use" && dataDirs.length > 0) return sourceAt(disk, given);

  const source = await sourceAt(disk, given, "never");
  if (await holdsDatabase(disk, source)) return source;

  // A damaged data directory must not pass for a directory of keys.
  if (source.kind === "directory" && dataDirs.includes(source.layout.dataDir)) return source;
  if (dataDirs.length > 0) {
    const detail = `${given} is no data directory, but one is near it: name a directory with only keys, or one of ${dataDirs.join(", ")}`;
    throw new SourceError("DIRECTORY_NOT_FOUND", detail);
  }

  // An empty directory is more likely a disk that is not mounted than an empty set of keys.
  const isEmpty = readdirSync(given).length === 0;
  return isEmpty ? source : { kind: "keys", given, isDirectory: true };
}

/** @param has whether the directory has a file with this name */
function hasPrivateKeys(has: (name: string) => boolean): boolean {
  return PRIVATE_KEY_MARKERS.some((names) => names.every(has));
}

/** Whether a path is a pipe, or a file that is neither a database nor part of a data directory. */
async function isKeyFile(disk: Disk, given: string, stats: Stats): Promise<boolean> {
  if (!stats.isFile()) return true;
  const source = await findSource(disk, given, resolve(given));
  return !(await holdsDatabase(disk, source));
}

/** Runs `work` with those keys of the source that begin with the prefix, in their order. */
export async function withKeys<Value>(
  platform: ReadingPlatform,
  source: AnySource,
  options: KeysOptions,
  work: (keys: KeySource) => Promise<Value>,
): Promise<Value> {
  const { prefix } = options;
  if (source.kind === "keys") {
    const temporary = { disk: platform.disk, directory: tmpdir() };
    return work(sortedSource(temporary, [unsortedKeysOf(source, prefix)]));
  }
  if (source.kind === "cluster") return withClusterKeys(platform, source.given, prefix, work);
  return withDatabaseKeys(platform, source, options, work);
}

async function withClusterKeys<Value>(
  platform: ReadingPlatform,
  clusterDir: string,
  prefix: Uint8Array,
  work: (keys: KeySource) => Promise<Value>,
): Promise<Value> {
  const globals = await globalsOf({ clusterDir });
  const endpoint = globals.endpoints.join(",");
  const client = openClient(globals);
  try {
    const opened = await openKeyValues(platform, { client, endpoint }, { prefix });
    return await work({ name: clusterDir, batches: keysOf(opened, prefix) });
  } finally {
    client.close();
  }
}

function withDatabaseKeys<Value>(
  platform: ReadingPlatform,
  source: Source,
  { flags, prefix, clients }: KeysOptions,
  work: (keys: KeySource) => Promise<Value>,
): Promise<Value> {
  const explainDenial = (cause: unknown): never => {
    const isDenied = cause instanceof RpcError && cause.text.endsWith("permission denied");
    if (!isDenied) throw cause;
    const selection = prefix.length === 0 ? "" : ` that begin with ${shownKey(prefix)}`;
    const detail = `this user may not read all keys of ${source.given}${selection}: give the prefix of its permission as --prefix`;
    throw new SourceError("INSPECT_NOT_FOUND", detail, { cause });
  };

  return withKeyLocation(platform, source, flags, clients, async (location) => {
    const opened = await withBar("Copying", (show) =>
      openKeyValues(platform, location, { prefix }, show),
    ).catch(explainDenial);
    try {
      if (opened instanceof DatabaseFile) {
        await platform.checkFile({ path: opened.name }, opened.asDisk);
      }
      return await work({ name: opened.name, batches: keysOf(opened, prefix) });
    } finally {
      await opened.close();
    }
  });
}

/**
 * Yields the key-values of an open database or server in batches.
 *
 * @throws SourceError if a server compacts the revision that is being read
 */
export async function* keysOf(
  source: KeyValueSource,
  prefix: Uint8Array,
): AsyncGenerator<readonly SourceKeyValue[]> {
  try {
    yield* source.keyValues({ prefix });
  } catch (cause) {
    const isCompacted = cause instanceof Error && cause.message.endsWith("has been compacted");
    if (!isCompacted) throw cause;
    const detail = `${source.name} has compacted revision ${source.revision} while its keys were read: run the command again`;
    throw new SourceError("INSPECT_NOT_FOUND", detail, { cause });
  }
}

/**
 * Returns the keys of a file in the file's order, for `sortedSource`. The file is opened only when
 * its first batch is read.
 */
export function unsortedKeysOf(
  { given, isDirectory }: KeyFileSource,
  prefix: Uint8Array,
): KeySource {
  const isStandardInput = given === STANDARD_INPUT;
  const name = isStandardInput ? "standard input" : given;
  const hiddenPaths = new HiddenPaths();

  async function* readUnsorted(): ReturnType<typeof readKeyFile> {
    const outsidePrefix = { count: 0, first: "" };
    const bar = isStandardInput ? undefined : openBar("Reading");
    const options = {
      prefix,
      onOutside: (key: Uint8Array, line: number) => {
        if (outsidePrefix.count === 0) outsidePrefix.first = `${shownKey(key)} in line ${line}`;
        outsidePrefix.count++;
      },
      hasPrivateKeys,
      onHidden: (path: Uint8Array) => hiddenPaths.add(path),
      onProgress: (done: number, total: number) => bar?.show(done, total),
    };
    try {
      if (isStandardInput) yield* readKeyStream(processIo().stdin(), name, options);
      else yield* readKeyFile(given, options);
    } finally {
      bar?.close();
    }

    // People type the keys of a map by hand. A key with a misspelt prefix is left out, and so the
    // key that was meant would count as deleted.
    const { count, first } = outsidePrefix;
    if (count > 0) {
      note(
        `left out of ${name}, because of --prefix: ${counted(count, "key")}, beginning with ${first}`,
      );
    }
  }

  const batches = readUnsorted();
  if (isDirectory !== true) return { name, batches };
  return { name, batches, isLeftOut: (key) => hiddenPaths.covers(key) };
}
