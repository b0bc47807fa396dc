/**
 * The dry run of `walnut check switch`. A "switch" replaces etcd with Walnut on the same data
 * directory. The dry run tries that on a scratch copy of a running member's directory.
 *
 * The danger of a switch is that Walnut rejects the directory, or gets other keys from it than etcd
 * does. So the dry run copies the files, checks the copy as a start of Walnut would, and replays
 * its log twice. Each replay must arrive at the hash that etcd's `HashKV` has returned:
 *
 * 1. The replay from etcd's `db` does what the switch itself does.
 * 2. The replay from entry 1, or from an earlier snapshot, applies the clients' earlier requests.
 *    It shows whether both servers apply them alike, which matters while they share a cluster.
 *
 * The member's own files are only read. A result that could not be obtained is an `Unknown`, which
 * has the reason (`readers/cluster/facts.ts`).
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
import { ReplayError } from "../../recovery/replay/errors.ts";
import { withHeldLog } from "../../recovery/replay/held-log.ts";
import { describeEnd } from "../../recovery/replay/replay-to.ts";
import { replay } from "../../recovery/replay/replay.ts";
import { readV2Content } from "../../recovery/restore/v2-content.ts";
import { judge } from "../../recovery/verdict/judge.ts";
import { readLayout } from "../../recovery/verdict/read-directory.ts";
import { isAuthEnabledIn } from "../../server/auth/auth-tables.ts";
import { copyDatabaseFile } from "../../storage/data-directory/copy.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { scanWal } from "../../storage/wal/scan.ts";
import { fetchSnapshot } from "../../readers/database/server-snapshot.ts";
import { isKnown, type KeysHash, type Unknown } from "../../readers/cluster/facts.ts";
import { reasonOf } from "../../readers/cluster/probe/endpoint-probe.ts";
import { copyAndClose, copyLog, copySnapshots } from "./copy-directory.ts";

/** The result of a replay up to the state that etcd has hashed. */
export interface Comparison {
  /** The number of entries that were applied to reach that state. */
  readonly entryCount: number;
  readonly revision: number;
  readonly etcdHash: number;
  /** Walnut's hash at that revision, or undefined if the same entries did not lead to it. */
  readonly ownHash: number | undefined;
  /** The first of those entries that Walnut has rejected for a missing permission. */
  readonly deniedIndex: number | undefined;
}

/** The result for a directory on which Walnut would start. */
export interface StartedDryRun {
  readonly kind: "starts";
  /** The number of keys at the end of the log. */
  readonly keyCount: number;
  /** Whether authentication is enabled at the end of the log. */
  readonly hasAuth: boolean;
  readonly hasV2Keys: boolean;
  /** The replay that starts from etcd's `db`. */
  readonly fromDatabase: Comparison | Unknown;
  /** The replay that starts from entry 1 or from `--base`; undefined if neither is possible. */
  readonly fromHistory: Comparison | Unknown | undefined;
}

/** What a start of Walnut would do with the directory. */
export type DryRun = StartedDryRun | { readonly kind: "rejected"; readonly reason: string };

/** The running etcd member. */
export interface RunningMember {
  readonly layout: Layout;
  /** A client for this member alone, or the reason why there is none. */
  readonly connection: { readonly client: Client; readonly endpoint: string } | Unknown;
}

export interface DryRunDependencies extends Platform {
  /** Runs `work` with a new directory, and removes that directory afterwards. */
  readonly withScratchDirectory: <Value>(
    work: (directory: string) => Promise<Value>,
  ) => Promise<Value>;
  /** Runs one step of the dry run, and shows its progress under a title. */
  readonly withProgress: <Value>(
    title: string,
    work: (onProgress: (done: number, total: number) => void) => Promise<Value>,
  ) => Promise<Value>;
}

/** The state that a replay must reach: etcd's hash of its keys at a revision. */
interface Target extends KeysHash {
  /** The index of a committed entry that is not older than the hashed state. */
  readonly index: number;
}

/** Returns the ID of the member that writes a log, in hexadecimal. */
export function maybeMemberId(platform: Platform, walDir: string): Promise<string | undefined> {
  return withHeldLog(platform, walDir, async (held) => {
    for await (const record of scanWal(held, walDir, {})) {
      if (record.kind === "metadata") return decodeWalMetadata(record.metadata).nodeId.toString(16);
    }
    return undefined;
  });
}

/**
 * Makes the dry run. If the environment keeps it from finishing, the result is unknown.
 *
 * @param base an earlier snapshot of the cluster, from which the second replay starts
 */
export function runOnCopy(
  given: DryRunDependencies,
  member: RunningMember,
  base: string | undefined,
): Promise<DryRun | Unknown> {
  const dependencies = { ...given, log: silentLog };
  const { layout } = member;

  const run = async (directory: string): Promise<DryRun> => {
    const copy = layoutOf(directory);
    // `held` has a disk on which the log's segments stay readable, even if etcd purges them.
    const target = await withHeldLog(dependencies, layout.walDir, (held) =>
      copyMember(held, member, copy),
    );
    const facts = await dependencies.withProgress("Reading", (show) =>
      readLayout(dependencies, copy, { onProgress: (_, done, total) => show(done, total || done) }),
    );
    // `refusal` is the error with which a start of Walnut would fail, if it would.
    const { refusal } = judge(facts);
    if (refusal === undefined) return replayCopy(dependencies, copy, target, base);

    // The user must see the paths of the member, and not those of the copy.
    const detail = refusal.detail
      .replaceAll(copy.walDir, layout.walDir)
      .replaceAll(directory, layout.dataDir);
    return { kind: "rejected", reason: `${refusal.code}: ${detail}` };
  };
  return dependencies.withScratchDirectory(run).catch(asUnknown);
}

/**
 * Copies `db`, asks etcd for its hash, and then copies the log. So the copy of `db` is not newer
 * than the hashed state, and the copy of the log is not older.
 */
async function copyMember(
  { disk, withProgress }: DryRunDependencies,
  { layout, connection }: RunningMember,
  copy: Layout,
): Promise<Target | Unknown> {
  mkdirSync(copy.snapDir, { recursive: true });
  mkdirSync(copy.walDir, { recursive: true });
  await copySnapshots(disk, layout.snapDir, copy.snapDir);

  await withProgress("Copying db", async (show) => {
    const isCopied = await copyDatabaseFile(disk, layout.dbPath, copy.dbPath, show);
    if (isCopied) return;

    // etcd changes the file too fast, so it must send a snapshot instead.
    if (!isKnown(connection)) {
      const detail = `etcd changes db faster than it can be copied, and ${connection.unknown}`;
      throw new ReplayError("REPLAY_BASE_IN_USE", detail);
    }
    const temporary = { disk, temporaryDirectory: copy.dataDir };
    const snapshot = await fetchSnapshot(connection.client, connection.endpoint, temporary, show);
    await copyAndClose(disk, snapshot, copy.dbPath);
  });

  const target = isKnown(connection)
    ? await askHash(connection.client, connection.endpoint).catch(asUnknown)
    : connection;
  await withProgress("Copying the log", (show) => copyLog(disk, layout.walDir, copy.walDir, show));
  return target;
}

async function askHash(client: Client, endpoint: string): Promise<Target> {
  // The revision 0 stands for the newest revision, here and in the replay's `hashKv`.
  const { hash, compactRevision, header } = await client.hashKv(endpoint, 0);
  const { raftIndex } = await client.status(endpoint);
  return { value: hash, revision: header?.revision ?? 0, compactRevision, index: raftIndex };
}

/** Makes both replays on a copy that a start accepts. */
async function replayCopy(
  dependencies: DryRunDependencies,
  copy: Layout,
  target: Target | Unknown,
  base: string | undefined,
): Promise<StartedDryRun> {
  const { comparison, keyCount } = await replayAndCompare(dependencies, copy, copy.dbPath, target);
  const hasAuth = await withDatabaseFile(dependencies, replayedPath(copy), (read) =>
    isAuthEnabledIn(tableOf(read)),
  );
  const fromHistory = await replayHistory(dependencies, copy, target, base);
  const { paths: v2Paths } = await readV2Content(dependencies, copy.dataDir);
  return {
    kind: "starts",
    keyCount,
    hasAuth,
    hasV2Keys: v2Paths.length > 0,
    fromDatabase: comparison,
    fromHistory,
  };
}

/**
 * Makes the second replay. Returns undefined if no base is given and the log cannot be replayed
 * from entry 1.
 */
async function replayHistory(
  dependencies: DryRunDependencies,
  copy: Layout,
  target: Target | Unknown,
  base: string | undefined,
): Promise<Comparison | Unknown | undefined> {
  if (!isKnown(target)) return target;
  try {
    const { comparison } = await replayAndCompare(dependencies, copy, base, target);
    return comparison;
  } catch (error) {
    // The log has lost its beginning, or has a password in the form of etcd 3.4. A start needs
    // neither those entries nor that password, so this is no fault of the directory.
    const isLogTooOld =
      error instanceof CodedError &&
      (error.code === "REPLAY_BASE_MISSING" || error.code === "ENTRY_UNKNOWN");
    if (base === undefined && isLogTooOld) return undefined;
    return asUnknown(error);
  }
}

/** Returns the path of the database into which the log is replayed. */
function replayedPath({ dataDir }: Layout): string {
  return join(dataDir, "replayed.db");
}

/**
 * Replays the log to its end, and takes Walnut's hash when the replay passes the target.
 *
 * @param base the database from which the replay starts; undefined to start from entry 1
 */
async function replayAndCompare(
  dependencies: DryRunDependencies,
  copy: Layout,
  base: string | undefined,
  target: Target | Unknown,
): Promise<{ readonly comparison: Comparison | Unknown; readonly keyCount: number }> {
  // A compact revision of 0 and of -1 both mean that there was no compaction.
  const isAtTarget = ({ revision, compactRevision }: Omit<KeysHash, "value">): boolean =>
    isKnown(target) &&
    revision === target.revision &&
    Math.max(0, compactRevision) === Math.max(0, target.compactRevision);

  let entryCount = 0;
  let keyCount = 0;
  let ownHash: number | undefined;
  let deniedIndex: number | undefined;
  const replayed = await dependencies.withProgress("Replaying", (show) =>
    replay(dependencies, {
      walDir: copy.walDir,
      database: replayedPath(copy),
      // In a `db` that Walnut has written, the sum of the page checksums shows whether the disk has
      // lost a write. A start checks that sum, so the replay does, too.
      pageSum: "check",
      ...(base === undefined ? {} : { base }),
      // The commit index in the copied log may lag behind the one that etcd has reported. With 0,
      // the replay goes by the log alone.
      committedTo: isKnown(target) ? target.index : 0,
      onProgress: ({ bytesDone, bytesTotal }) => show(bytesDone, bytesTotal),
      onStart: async (store) => {
        if (base !== undefined && isAtTarget(store)) ownHash = (await store.hashKv(0)).hash;
      },
      onEntry: async ({ entry, rejection, store }) => {
        if (ownHash !== undefined) return;
        entryCount++;
        if (rejection?.code === "AUTH_PERMISSION_DENIED") deniedIndex ??= entry.index;
        if (isAtTarget(store)) ownHash = (await store.hashKv(0)).hash;
      },
      onEnd: (store) => {
        keyCount = store.keyCount;
        return Promise.resolve();
      },
    }),
  );
  if (!isKnown(target)) return { keyCount, comparison: target };

  const hasEndedEarly = ownHash === undefined && replayed.index < target.index;
  if (hasEndedEarly) {
    // A member that was sent a snapshot lacks the entries in that snapshot.
    if (base === undefined && replayed.end?.kind === "gap") {
      throw new ReplayError("REPLAY_BASE_MISSING", describeEnd(replayed));
    }
    return { keyCount, comparison: { unknown: describeEnd(replayed) } };
  }

  const { revision, value: etcdHash } = target;
  return { keyCount, comparison: { entryCount, revision, etcdHash, ownHash, deniedIndex } };
}

/** Turns an expected failure into an unknown result. Any other error is a bug, and is thrown again. */
function asUnknown(error: unknown): Unknown {
  const isExpected =
    error instanceof CodedError || error instanceof RpcError || error instanceof UnreachableError;
  if (!isExpected) throw error;

  const isDiskFull = error instanceof CodedError && error.code === "DISK_FULL";
  const advice = isDiskFull
    ? "; set TMPDIR to a directory with enough free space for the log and twice the database"
    : "";
  return { unknown: reasonOf(error) + advice };
}
