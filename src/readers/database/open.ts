/**
 * Opens a read-only view of the keys in a data directory, a `db` file, a saved snapshot or a
 * running server. Commands such as `export`, `diff` and `sizes` read all these sources through it:
 *
 * ```ts
 * const database = await openDatabase(platform, { path: "/var/lib/etcd" });
 * for await (const batch of database.keyValues({ prefix })) print(batch);
 * await database.close();
 * ```
 *
 * People run these commands on the machine of a member, often during an incident. So a view copes
 * with three dangers, and never writes to its source:
 *
 * - The member may be running, and change the file during the read. The view then reads a clone or
 *   a copy (`stable-file.ts`).
 * - The database may have gigabytes. The view needs bounded memory (`database-file.ts`).
 * - The file may be damaged. On request, the view reads what is left of it (`salvaged-file.ts`).
 */
import { tmpdir } from "node:os";
import type { Client } from "../../client/client.ts";
import type { OnCopyProgress } from "../../storage/data-directory/copy.ts";
import { databaseOf } from "../source/source-parts.ts";
import { findSource } from "../source/source.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { DatabaseFile } from "./database-file.ts";
import type { SorterLimits } from "./key-sorter.ts";
import { type ReadOptions, type KeyValueSource } from "./key-value-source.ts";
import type { OnDamage } from "./salvaged-file.ts";
import { ServerKeyValues } from "./server-key-values.ts";
import { fetchSnapshot } from "./server-snapshot.ts";
import { type CloneFile, cloneFile, openStableFile } from "./stable-file.ts";

export interface ViewDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  /**
   * The directory for temporary files, by default the system's. The files are unlinked at once, so
   * they vanish with the process.
   */
  readonly temporaryDirectory?: string;
  /** Replaces the function that makes a copy-on-write clone of a file. */
  readonly clone?: CloneFile;
  /** Smaller memory limits for sorting, for tests. */
  readonly sorterLimits?: SorterLimits;
  /** If this is given, a damaged file is read as far as possible. Otherwise damage is an error. */
  readonly onDamage?: OnDamage;
}

/** Where a database is. */
export type DatabaseLocation =
  /**
   * Any local path that has a database, such as a data directory or a snapshot
   * (`readers/source/source.ts`). Messages show `name` instead of the path, which is useful for a
   * temporary file.
   */
  | { readonly path: string; readonly name?: string }
  /** A running server. The client belongs to the caller, so the view does not close it. */
  | { readonly client: Client; readonly endpoint: string };

/**
 * Opens a whole database, with all its versions. The database of a running server is first
 * downloaded into a temporary file. If authentication is enabled, only `root` may do that.
 *
 * @param onCopy Called with the progress of a download or a copy.
 * @throws SourceError if the path has no database, ViewError if no copy can be made, BoltError for
 *   damage, and RpcError if the server fails.
 */
export async function openDatabase(
  givenDependencies: ViewDependencies,
  location: DatabaseLocation,
  onCopy?: OnCopyProgress,
): Promise<DatabaseFile> {
  const dependencies = {
    ...givenDependencies,
    temporaryDirectory: givenDependencies.temporaryDirectory ?? tmpdir(),
    clone: givenDependencies.clone ?? cloneFile,
  };

  if ("client" in location) {
    const file = await fetchSnapshot(location.client, location.endpoint, dependencies, onCopy);
    return DatabaseFile.open(dependencies, location.endpoint, { file, isInUse: true });
  }

  const source = await findSource(dependencies.disk, location.path);
  const { path } = await databaseOf(dependencies.disk, source);
  const stableFile = await openStableFile(path, { ...dependencies, onProgress: onCopy });
  return DatabaseFile.open(dependencies, location.name ?? path, stableFile);
}

/**
 * Opens a database for a caller that needs only one version of each key. A running server is then
 * read with range requests, which needs no copy of its database.
 *
 * @param options The keys that will be read. See `ServerKeyValues.open`.
 * @throws The same errors as `openDatabase`.
 */
export function openKeyValues(
  dependencies: ViewDependencies,
  location: DatabaseLocation,
  options?: ReadOptions,
  onCopy?: OnCopyProgress,
): Promise<KeyValueSource> {
  if ("client" in location) {
    return ServerKeyValues.open(location.client, location.endpoint, options);
  }
  return openDatabase(dependencies, location, onCopy);
}
