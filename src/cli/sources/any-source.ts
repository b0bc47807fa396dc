/**
 * The sources of `import` and `diff`: those with a database, and also files of keys and the cluster
 * of a cluster directory.
 */
import { existsSync, readdirSync, type Stats } from "node:fs";
import { stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { counted } from "../../base/display/counted.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { RpcError } from "../../client/errors.ts";
import { dataDirsNear } from "../../storage/data-directory/nearby.ts";
import { DatabaseFile } from "../../tools/database-view/database-file.ts";
import { openKeyValues } from "../../tools/database-view/open.ts";
import type { KeyValueSource } from "../../tools/database-view/key-value-source.ts";
import type { KeySource, SourceKeyValue } from "../../tools/import/key-source.ts";
import { sortKeyValues } from "../../tools/import/sort-key-values.ts";
import { SourceError } from "../../tools/inspect/source-parts.ts";
import { findSource, type Source } from "../../tools/inspect/source.ts";
import { HiddenPaths } from "../../tools/key-files/hidden-paths.ts";
import { hasKeyFileName, readKeyFile, readKeyStream } from "../../tools/key-files/read-keys.ts";
import { FILES } from "../cluster-dir/layout.ts";
import { processIo } from "../command-line/command-io.ts";
import { type Clients, globalsOf } from "../connection/client-flags.ts";
import { openClient } from "../connection/global-flags.ts";
import { note, shownKey } from "../print/print.ts";
import { openBar, withBar } from "../print/progress.ts";
import type { ReadingPlatform } from "./damage-notes.ts";
import { holdsDatabase } from "./database-content.ts";
import { databaseLocation, sourceAt, sourceOrServerAt } from "./source.ts";
import { type DatabaseFlags, withDatabase } from "./sources.ts";

const STANDARD_INPUT = "-";
/**
 * Those of a folder with private keys, which must not become values: of `walnut init`, of the
 * chart, and of `walnut certificate`.
 */
const CLUSTER_DIR_FILES = [
  [FILES.configuration, FILES.members],
  [FILES.client.keys],
  ["ca.pem", "cert.pem", "key.pem"],
];

const hasPrivateKeys = (has: (name: string) => boolean): boolean =>
  CLUSTER_DIR_FILES.some((names) => names.every(has));

export type AnySource =
  | Source
  /** A map, JSON lines, a folder or standard input. */
  | { readonly kind: "keys"; readonly given: string }
  | { readonly kind: "cluster"; readonly given: string };

export function hasDatabase(source: AnySource): source is Source {
  return source.kind !== "keys" && source.kind !== "cluster";
}

/**
 * @param near what to do with a folder that has a data directory near it: a command that writes
 *   must not guess @throws SourceError
 */
export async function anySourceAt(
  disk: Disk,
  given: string,
  near: "use" | "refuse",
): Promise<AnySource> {
  if (given === STANDARD_INPUT) return { kind: "keys", given };
  const found = await stat(given).catch(() => undefined); // the reader of its kind says why
  if (found !== undefined && !found.isDirectory() && (await isKeyFile(disk, given, found))) {
    return { kind: "keys", given };
  }
  if (found === undefined && hasKeyFileName(given) && !given.includes("://")) {
    return { kind: "keys", given };
  }
  if (found?.isDirectory() !== true) {
    return near === "use" ? sourceOrServerAt(disk, given) : exactSourceAt(disk, given);
  }
  const dataDirs = await dataDirsNear(disk, resolve(given));
  const has = (name: string): boolean => existsSync(resolve(given, name));
  // A data directory inside a cluster directory may be an old one: the cluster knows better.
  const isCluster =
    dataDirs.length === 0
      ? hasPrivateKeys(has)
      : has(FILES.client.keys) && !dataDirs.includes(resolve(given));
  if (isCluster) return { kind: "cluster", given };
  if (near === "use" && dataDirs.length > 0) return sourceAt(disk, given);
  const source = await sourceAt(disk, given, "never");
  if (await holdsDatabase(disk, source)) return source;
  // A damaged data directory must not pass for a folder of keys.
  if (source.kind === "directory" && dataDirs.includes(source.layout.dataDir)) return source;
  // An empty folder is more likely a disk that is not mounted than a list of no keys.
  if (dataDirs.length === 0) {
    return readdirSync(given).length === 0 ? source : { kind: "keys", given };
  }
  const detail = `${given} is no data directory, but one is near it: name a folder with only keys, or one of ${dataDirs.join(", ")}`;
  throw new SourceError("DIRECTORY_NOT_FOUND", detail);
}

/** An address without its scheme gets the advice of other commands. */
function exactSourceAt(disk: Disk, given: string): Promise<Source> {
  return /:\d+$/.test(given) ? sourceOrServerAt(disk, given) : sourceAt(disk, given, "never");
}

/** A pipe, or any file that is no database and no part of a data directory. */
async function isKeyFile(disk: Disk, given: string, found: Stats): Promise<boolean> {
  return (
    !found.isFile() || !(await holdsDatabase(disk, await findSource(disk, given, resolve(given))))
  );
}

export interface KeysOptions {
  readonly flags: DatabaseFlags;
  readonly prefix: Uint8Array;
  /** For a source that is the URL of a server. */
  readonly clients: Clients | undefined;
}

/** Runs `work` with the keys of the source that begin with the prefix. */
export async function withKeys<Value>(
  platform: ReadingPlatform,
  source: AnySource,
  { flags, prefix, clients }: KeysOptions,
  work: (keys: KeySource) => Promise<Value>,
): Promise<Value> {
  if (source.kind === "keys") return work(keysOfFile(platform.disk, source.given, prefix));
  if (source.kind === "cluster") {
    const globals = await globalsOf({ clusterDir: source.given });
    const endpoint = globals.endpoints.join(",");
    const client = openClient(globals);
    try {
      const opened = await openKeyValues(platform, { client, endpoint }, { prefix });
      return await work({ name: source.given, batches: keysOf(opened, prefix) });
    } finally {
      client.close();
    }
  }
  return withDatabase(platform, source, flags, async (local) => {
    const place = await databaseLocation(platform.disk, local, note, clients);
    const opened = await withBar("Copying", (show) =>
      openKeyValues(platform, place, { prefix }, show),
    ).catch((cause: unknown) => {
      if (!(cause instanceof RpcError) || !cause.text.endsWith("permission denied")) throw cause;
      const which = prefix.length === 0 ? "" : ` that begin with ${shownKey(prefix)}`;
      const detail = `this user may not read all keys of ${source.given}${which}: give the prefix of its permission as --prefix`;
      throw new SourceError("INSPECT_NOT_FOUND", detail, { cause });
    });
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
 * The keys of an open database or server. @throws SourceError if a server compacts the revision
 * that is read
 */
export async function* keysOf(
  source: KeyValueSource,
  prefix: Uint8Array,
): AsyncGenerator<readonly SourceKeyValue[]> {
  try {
    yield* source.keyValues({ prefix });
  } catch (cause) {
    if (!(cause instanceof Error) || !cause.message.endsWith("has been compacted")) throw cause;
    const detail = `${source.name} has compacted revision ${source.revision} while its keys were read: run the command again`;
    throw new SourceError("INSPECT_NOT_FOUND", detail, { cause });
  }
}

function keysOfFile(disk: Disk, given: string, prefix: Uint8Array): KeySource {
  const name = given === STANDARD_INPUT ? "standard input" : given;
  const hiddenPaths = new HiddenPaths();
  async function* read(): ReturnType<typeof readKeyFile> {
    const outside = { count: 0, first: "" };
    const onOutside = (key: Uint8Array, line: number): void => {
      if (outside.count++ === 0) outside.first = `${shownKey(key)} in line ${line}`;
    };
    const bar = given === STANDARD_INPUT ? undefined : openBar("Reading");
    const options = {
      prefix,
      onOutside,
      hasPrivateKeys,
      onHidden: (path: Uint8Array) => hiddenPaths.add(path),
      onProgress: (done: number, total: number) => bar?.show(done, total),
    };
    try {
      yield* given === STANDARD_INPUT
        ? readKeyStream(processIo().stdin(), name, options)
        : readKeyFile(given, options);
    } finally {
      bar?.close();
    }
    // People type the keys of a map, and a misspelt one would count as deleted.
    if (outside.count > 0) {
      note(
        `left out of ${name}, because of --prefix: ${counted(outside.count, "key")}, beginning with ${outside.first}`,
      );
    }
  }
  const batches = sortKeyValues({ disk, directory: tmpdir() }, name, read());
  return { name, batches, isLeftOut: (key) => hiddenPaths.covers(key) };
}
