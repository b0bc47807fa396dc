/**
 * The keys that one request changed, with their old values: from a replay of the log up to it, or, for a revision, from the history of a database.
 */
import type { CodedError } from "../../base/errors.js";
import type { Entry } from "../../base/proto/raft.js";
import { decodeWalMetadata } from "../../base/proto/wal.js";
import { scanWal } from "../../storage/wal/index.js";
import { copyBase } from "./base.js";
import { changesAt, type KeyChange } from "./key-change.js";
import { findDatabases, liveCopyOf, notReached, replayTo, type Sources } from "./reach.js";
import type { ReplayDependencies, ReplayTarget } from "./replay.js";
import { StateMachine } from "./state-machine.js";

export interface ChangedKeys {
  /** The request's entry; undefined if the changes are from the history of a database. */
  readonly entry: Entry | undefined;
  /** The revision that the request made; undefined if it changed no key. */
  readonly revision: number | undefined;
  /** Why the request was rejected. */
  readonly refusal: CodedError<string> | undefined;
  /** One entry may have changed millions of keys, so they are read step by step. Valid until `visit` has ended. */
  readonly changes: Iterable<KeyChange>;
}

/** The ID of the cluster that wrote a log; undefined if the log has no intact head. */
export async function clusterIdOf(d: ReplayDependencies, walFolder: string): Promise<bigint | undefined> {
  for await (const record of scanWal(d, walFolder)) {
    if (record.kind === "metadata") return decodeWalMetadata(record.metadata).clusterId;
    if (record.kind === "entry") return undefined;
  }
  return undefined;
}

export interface FindChangesOptions extends Sources {
  /** The entry, or the revision that it made. */
  readonly at: ReplayTarget;
  /** Path for a temporary database. It is removed at the end. */
  readonly scratch: string;
}

/**
 * Calls `visit` with the changes of a request.
 *
 * @throws ReplayError `REPLAY_NOT_REACHED` with what can be reached
 */
export async function visitChanges(
  d: ReplayDependencies,
  options: FindChangesOptions,
  visit: (changed: ChangedKeys) => Promise<void>,
): Promise<void> {
  const { at, scratch } = options;
  const databases = await findDatabases(d, options, liveCopyOf(scratch));
  try {
    if ("revision" in at) {
      const history = databases.found.find(
        ({ revision, compactRevision }) => at.revision <= revision && at.revision > compactRevision,
      );
      if (history !== undefined) {
        await visitHistory(d, history.path, at.revision, options, visit);
        return;
      }
    }
    let found: (Omit<ChangedKeys, "changes"> & { readonly compactRevision: number }) | undefined;
    const reached = await replayTo(d, options, databases, {
      database: scratch,
      to: at,
      mayStartThere: false,
      // The rest of the log shows which of the keys were changed again.
      continues: true,
      onEntry: ({ entry, revision, hasChanges, refusal, store }) => {
        const isWanted = "index" in at ? entry.index === at.index : hasChanges && revision === at.revision;
        if (!isWanted) return;
        found = { entry, revision: hasChanges ? revision : undefined, refusal, compactRevision: store.compactRevision };
      },
      onEnd: async (store) => {
        const { revision, compactRevision, ...others } = found!;
        const changes = revision === undefined ? [] : changesAt(store, revision, compactRevision);
        await visit({ ...others, revision, changes });
      },
    });
    if (reached.replayed !== undefined) return;
    throw notReached(at, reached.failures, databases, "then run `walnut undo DIR --revision N`");
  } finally {
    for (const path of [scratch, liveCopyOf(scratch)]) await d.disk.removeFile(path).catch(() => undefined); // they may not exist
  }
}

async function visitHistory(
  d: ReplayDependencies,
  path: string,
  revision: number,
  { scratch, onProgress }: FindChangesOptions,
  visit: (changed: ChangedKeys) => Promise<void>,
): Promise<void> {
  await copyBase(d.disk, path, scratch, (bytesDone, bytesTotal) =>
    onProgress?.({ phase: "base", bytesDone, bytesTotal }),
  );
  const machine = await StateMachine.open(d, scratch);
  try {
    const changes = changesAt(machine.tables.store, revision);
    await visit({ entry: undefined, revision, refusal: undefined, changes });
  } finally {
    await machine.close();
  }
}
