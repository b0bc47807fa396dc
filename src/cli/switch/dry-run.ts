/**
 * Tries the switch on a scratch copy of the data directory: judges it as a start does, replays its
 * log, and compares the hash with etcd's.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { CodedError } from "../../base/errors.ts";
import { silentLog } from "../../base/platform/log.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { UnreachableError } from "../../client/unreachable.ts";
import { withHeldLog } from "../../recovery/replay/held-log.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import { replay } from "../../recovery/replay/replay.ts";
import { describeEnd } from "../../recovery/replay/replay-to.ts";
import { readV2Content } from "../../recovery/restore/v2-content.ts";
import { judge } from "../../recovery/verdict/judge.ts";
import { readLayout } from "../../recovery/verdict/read-directory.ts";
import { isAuthEnabledIn } from "../../server/auth/auth-tables.ts";
import { copyDatabaseFile } from "../../storage/data-directory/copy.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { scanWal } from "../../storage/wal/scan.ts";
import { isKnown, type KeysHash, type Unknown } from "../../tools/doctor/cluster/facts.ts";
import { reasonOf } from "../../tools/doctor/cluster/gather/endpoint-probe.ts";
import { fetchSnapshot } from "../../tools/database-view/server-snapshot.ts";
import { withBar } from "../print/progress.ts";
import { withTemporaryDirectory } from "../process/temporary-directories.ts";
import { copyAndClose, copyLog, copySnapshots } from "./copy-directory.ts";

/** A replay up to the state that etcd has hashed. */
export interface Comparison {
  readonly entries: number;
  readonly revision: number;
  readonly etcdHash: number;
  /** Undefined if the same entries did not lead to that revision. */
  readonly ownHash: number | undefined;
  /** The first entry that Walnut has rejected for a missing permission. */
  readonly deniedIndex: number | undefined;
}

/** What a start would do with the directory. */
export type DryRun =
  | { readonly kind: "refused"; readonly reason: string }
  | {
      readonly kind: "starts";
      readonly keyCount: number;
      readonly hasAuth: boolean;
      readonly hasV2Keys: boolean;
      /** The replay that starts from etcd's `db`, as the switch itself does. */
      readonly fromDatabase: Comparison | Unknown;
      /** The replay that starts from entry 1, or from `--base`; undefined if neither is possible. */
      readonly fromHistory: Comparison | Unknown | undefined;
    };

/** The running member. */
export interface Source {
  readonly layout: Layout;
  readonly connection: { readonly client: Client; readonly endpoint: string } | Unknown;
}

/**
 * etcd's hash of its keys, and the index of a committed entry that is not older than the hashed
 * state.
 */
interface Target extends KeysHash {
  readonly index: number;
}

/** The ID of the member that writes a log, in hexadecimal. */
export function maybeMemberId(platform: Platform, walDir: string): Promise<string | undefined> {
  return withHeldLog(platform, walDir, async (held) => {
    for await (const record of scanWal(held, walDir, {})) {
      if (record.kind === "metadata") return decodeWalMetadata(record.metadata).nodeId.toString(16);
    }
    return undefined;
  });
}

/** @param base an earlier snapshot of the cluster */
export function runOnCopy(
  platform: Platform,
  source: Source,
  base: string | undefined,
): Promise<DryRun | Unknown> {
  const d = { ...platform, log: silentLog };
  const work = async (folder: string): Promise<DryRun> => {
    const copy = layoutOf(folder);
    const target = await withHeldLog(d, source.layout.walDir, (held) =>
      copyMember(held, source, copy),
    );
    const { refusal } = judge(
      await withBar("Reading", (show) =>
        readLayout(d, copy, { onProgress: (_, done, total) => show(done, total || done) }),
      ),
    );
    if (refusal === undefined) return replayCopy(d, copy, target, base);
    const detail = refusal.detail
      .replaceAll(copy.walDir, source.layout.walDir)
      .replaceAll(folder, source.layout.dataDir);
    return { kind: "refused", reason: `${refusal.code}: ${detail}` };
  };
  return withTemporaryDirectory(work).catch(asUnknown);
}

/**
 * Copies `db`, asks etcd for its hash, then copies the log. So `db` is not newer than the hash, and
 * the log is not older.
 */
async function copyMember(
  { disk }: Platform,
  { layout, connection }: Source,
  copy: Layout,
): Promise<Target | Unknown> {
  for (const folder of [copy.snapDir, copy.walDir]) mkdirSync(folder, { recursive: true });
  await copySnapshots(disk, layout.snapDir, copy.snapDir);
  await withBar("Copying db", async (show) => {
    if (await copyDatabaseFile(disk, layout.dbPath, copy.dbPath, show)) return;
    if (!isKnown(connection)) {
      throw new ReplayError(
        "REPLAY_BASE_IN_USE",
        `etcd changes db faster than it can be copied, and ${connection.unknown}`,
      );
    }
    const place = { disk, temporaryDirectory: copy.dataDir };
    await copyAndClose(
      disk,
      await fetchSnapshot(connection.client, connection.endpoint, place, show),
      copy.dbPath,
    );
  });
  const target = isKnown(connection)
    ? await askHash(connection.client, connection.endpoint).catch(asUnknown)
    : connection;
  await withBar("Copying the log", (show) => copyLog(disk, layout.walDir, copy.walDir, show));
  return target;
}

async function askHash(client: Client, endpoint: string): Promise<Target> {
  const { hash, compactRevision, header } = await client.hashKv(endpoint, 0);
  const { raftIndex } = await client.status(endpoint);
  return { value: hash, revision: header?.revision ?? 0, compactRevision, index: raftIndex };
}

async function replayCopy(
  d: Platform,
  copy: Layout,
  target: Target | Unknown,
  base: string | undefined,
): Promise<DryRun> {
  const { comparison: fromDatabase, keyCount } = await compare(d, copy, copy.dbPath, target);
  const hasAuth = await withDatabaseFile(d, replayedPath(copy), (read) =>
    isAuthEnabledIn(tableOf(read)),
  );
  let fromHistory: Comparison | Unknown | undefined;
  try {
    fromHistory = isKnown(target) ? (await compare(d, copy, base, target)).comparison : target;
  } catch (error) {
    // The log has lost its beginning, or has a password in the form of etcd 3.4. A start needs
    // neither of these entries.
    const isTooOld =
      error instanceof CodedError &&
      ["REPLAY_BASE_MISSING", "ENTRY_UNKNOWN"].includes(String(error.code));
    if (base !== undefined || !isTooOld) fromHistory = asUnknown(error);
  }
  return {
    kind: "starts",
    keyCount,
    hasAuth,
    hasV2Keys: (await readV2Content(d, copy.dataDir)).paths.length > 0,
    fromDatabase,
    fromHistory,
  };
}

const replayedPath = ({ dataDir }: Layout): string => join(dataDir, "replayed.db");

/** Replays the log to its end, and takes the hash when it passes the target. */
async function compare(
  d: Platform,
  copy: Layout,
  base: string | undefined,
  target: Target | Unknown,
): Promise<{ readonly comparison: Comparison | Unknown; readonly keyCount: number }> {
  const isTarget = ({ revision, compactRevision }: Omit<KeysHash, "value">): boolean =>
    isKnown(target) &&
    revision === target.revision &&
    Math.max(0, compactRevision) === Math.max(0, target.compactRevision);
  let [entries, keyCount] = [0, 0];
  let ownHash: number | undefined;
  let deniedIndex: number | undefined;
  const replayed = await withBar("Replaying", (show) =>
    replay(d, {
      walDir: copy.walDir,
      database: replayedPath(copy),
      pageSum: "check", // as in a start
      ...(base === undefined ? {} : { base }),
      committedTo: isKnown(target) ? target.index : 0,
      onProgress: ({ bytesDone, bytesTotal }) => show(bytesDone, bytesTotal),
      onStart: async (store) => {
        if (base !== undefined && isTarget(store)) ownHash = (await store.hashKv(0)).hash;
      },
      onEntry: async ({ entry, rejection, store }) => {
        if (ownHash !== undefined) return;
        entries++;
        if (rejection?.code === "AUTH_PERMISSION_DENIED") deniedIndex ??= entry.index;
        if (isTarget(store)) ownHash = (await store.hashKv(0)).hash;
      },
      onEnd: (store) => {
        keyCount = store.keyCount;
        return Promise.resolve();
      },
    }),
  );
  if (!isKnown(target)) return { keyCount, comparison: target };
  if (ownHash === undefined && replayed.index < target.index) {
    // A member that was sent a snapshot lacks the entries in it.
    if (base === undefined && replayed.end?.kind === "gap") {
      throw new ReplayError("REPLAY_BASE_MISSING", describeEnd(replayed));
    }
    return { keyCount, comparison: { unknown: describeEnd(replayed) } };
  }
  return {
    keyCount,
    comparison: {
      entries,
      revision: target.revision,
      etcdHash: target.value,
      ownHash,
      deniedIndex,
    },
  };
}

/** Turns an expected failure into an unknown result. Any other error is a bug, and is thrown again. */
function asUnknown(error: unknown): Unknown {
  if (![CodedError, RpcError, UnreachableError].some((kind) => error instanceof kind)) throw error;
  const isFull = error instanceof CodedError && error.code === "DISK_FULL";
  return {
    unknown:
      reasonOf(error) +
      (isFull ? "; set TMPDIR to a folder with room for the log and twice the database" : ""),
  };
}
