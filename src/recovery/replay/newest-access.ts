/**
 * `walnut recover` goes back to an earlier state, in which a deleted user or a revoked permission
 * still exists. To withdraw that access again (`withdraw-access.ts`), it needs the users and roles
 * at the end of the log. This file reads them.
 *
 * A replay of the log would find them, but it copies a database and builds an index of all its
 * keys. Users and roles rarely change, so the newest database usually has them already. The log is
 * replayed only if that cannot be proven.
 */
import { CodedError } from "../../base/errors.ts";
import { mayChangeAccess } from "../../base/proto/entry-parts.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";
import type { PageSumRule } from "../../storage/bolt/load-state.ts";
import { readCommitted } from "./committed-entries.ts";
import { findDatabases, findingsOf, liveCopyOf } from "./base-files.ts";
import type { BaseFile, Sources } from "./base-files.ts";
import { replayTo } from "./replay-to.ts";
import type { ReplayDependencies } from "./replay.ts";
import { readAccess, type StoredAccess } from "./withdraw-access.ts";

export interface NewestAccessOptions {
  /** Path of a scratch database. The caller removes it, and the file that `liveCopyOf` names. */
  readonly database: string;
  readonly pageSum: PageSumRule;
}

/** Whether an entry may change a user, a role, or whether authentication is enabled. */
export function isAccessEntry({ type, data }: Entry): boolean {
  return type === EntryType.normal && mayChangeAccess(data);
}

/**
 * Returns the users and roles at the end of the log, as far as it can be read. Returns undefined if
 * there is no log, or if no replay of it succeeds.
 */
export async function maybeNewestAccess(
  dependencies: ReplayDependencies,
  { walDir, snapDir, base, onProgress }: Sources,
  { database, pageSum }: NewestAccessOptions,
): Promise<StoredAccess | undefined> {
  if (walDir === undefined) return undefined;

  // A given base may be too old to reach the end, so the member's own databases are used, too.
  const ownSources: Sources = { walDir, snapDir, ...(onProgress && { onProgress }) };
  const found: BaseFile[] = [];
  for (const sources of base === undefined ? [ownSources] : [ownSources, { ...ownSources, base }]) {
    const databases = await findDatabases(dependencies, sources, liveCopyOf(database));
    found.push(...databases.found);
  }

  const [newest] = found.toSorted((a, b) => b.consistentIndex - a.consistentIndex);
  const storedAccess = newest && (await maybeStoredAccess(dependencies, walDir, newest));
  if (storedAccess !== undefined) return storedAccess;

  const replayOptions = { database, to: undefined, mayStartThere: true, pageSum };
  const { replayed } = await replayTo(
    dependencies,
    ownSources,
    { found, unusable: [] },
    replayOptions,
  );
  return replayed && readAccess(dependencies, database);
}

/** Returns the users and roles of a database, if it is intact and no later entry changes them. */
async function maybeStoredAccess(
  dependencies: ReplayDependencies,
  walDir: string,
  file: BaseFile,
): Promise<StoredAccess | undefined> {
  // Without a consistent index, the file does not say where in the log it belongs.
  if (file.consistentIndex === 0) return undefined;
  try {
    if (!(await keepsAccess(dependencies, walDir, file))) return undefined;
    const { wrongSum } = await findingsOf(dependencies, file, walDir);
    if (wrongSum !== undefined) return undefined;
    return await readAccess(dependencies, file.path);
  } catch (error) {
    // The replay meets the same fault, and then tries another database or reports it.
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}

/** Whether the log continues a database up to an intact end, and has no access entry after it. */
async function keepsAccess(
  dependencies: ReplayDependencies,
  walDir: string,
  { consistentIndex, term }: BaseFile,
): Promise<boolean> {
  const after = { index: consistentIndex, term };
  const batches = readCommitted(dependencies, walDir, { after });
  let hasAccessEntry = false;
  let next = await batches.next();
  while (next.done !== true) {
    hasAccessEntry ||= next.value.some(isAccessEntry);
    next = await batches.next();
  }
  // In a cluster of one member, the entries after the last commit index count, too.
  const { end, uncommitted } = next.value;
  return end.kind === "end" && !hasAccessEntry && !uncommitted.some(isAccessEntry);
}
