/**
 * Opens a data directory and prepares a member to run. There are three cases:
 *
 * - a new member: there is no log yet; folders, `db` and a log are created. In a new cluster the initial members become the first log entries; a
 *   member that joins a cluster starts with an empty log, which the leader fills;
 * - a restart: there is a log; the newest snapshot with a record in the log is loaded, and the log is read from there;
 * - a forced restart (`--force-new-cluster`): the same, and then this member becomes the only one.
 *
 * A restart that finds `db` damaged is tried again with its previous transaction, if `previous-state/find.ts` allows that.
 *
 * Invariant: all reasons to reject a directory are checked before anything in it is changed. `db` is opened first, because its lock keeps out a
 * second server; then the snapshot; then the log, the only one that is changed by opening it (a torn end is repaired).
 */
import { V2Replay } from "../snapshots/v2-replay.js";
import {
  databaseFacts,
  layoutOf,
  loadProgress,
  type Layout,
  type Progress,
} from "../../../storage/data-directory/index.js";
import { invariant, CodedError, describeError } from "../../../base/errors.js";
import { BYTES_IN_FLIGHT_MAX, MESSAGE_ENTRY_BYTES_MAX } from "../../../base/limits.js";
import { Backend, makeBoltEngine } from "../../../storage/mvcc/index.js";
import {
  computeClusterId,
  encodeMember,
  initialMembers,
  memberIdText,
  type Member,
} from "../../../storage/membership/member.js";
import { lastForcedIndex } from "../../../storage/membership/forced-voter.js";
import { forksAmong, type Fork } from "../../../storage/membership/forks.js";
import { pastLearnerAdditions } from "../../../storage/membership/learner-additions.js";
import { Membership, type MembershipState } from "../../../storage/membership/membership.js";
import { joinPath, parentPath, DiskError, silentLog, type Disk, type Platform } from "../../../base/platform/index.js";
import { EMPTY_HARD_STATE, equalHardStates, type HardState, type Snapshot } from "../../../base/proto/raft.js";
import { decodeWalMetadata, encodeWalMetadata, type WalSnapshot } from "../../../base/proto/wal.js";
import { MemoryStorage, RawNode } from "../../../raft/index.js";
import { SnapshotStore } from "../../../storage/snap/index.js";
import { SERVERS, serverVersionOf, type EtcdVersion } from "../../../base/versions/index.js";
import { readHistory, type LogHistory } from "../../../storage/wal/history.js";
import { createWal, openWal, walExists, type WalContents, type WalWriter } from "../../../storage/wal/index.js";
import { START_CHUNK_BYTES } from "../../../storage/wal/segment-stream.js";
import { logReceivedSnapshot } from "../log/received-snapshot.js";
import { MemberError } from "../errors.js";
import { readDamagedEnd, removeMarker, writeDamagedEnd, type DamagedEnd } from "./damaged-end.js";
import { forceNewCluster, isForcedChange, withSimpleConfiguration, type ForcedLog } from "./force-new-cluster.js";
import { checkNotBootstrapped, findCluster } from "./join.js";
import { checkInitialCluster, checkOptions, type MemberOptions } from "../options.js";
import { resolvePeerUrls, type Resolved } from "../../../storage/membership/peer-addresses.js";
import type { PeerTransport } from "../../../storage/membership/peer-transport.js";
import { SnapshotData } from "../snapshots/snapshot-data.js";
import { isDatabaseDamage, planFallback, type PreviousState } from "./previous-state/find.js";
import { gatherStartFacts, snapshotIndexes } from "./start-facts.js";
import { checkUnused, planStart, type StartPlan } from "./start-plan.js";
import { checkLearners, storedLearners, versionAtRestart } from "./start-version.js";
import { stateFromDatabase, type StartState } from "./state-from-database.js";
import { raftLogger } from "./raft-logger.js";
import type { StorageTimings } from "./storage-timings.js";
import { storageFor } from "./filed-storage.js";

/** Maximum number of unacknowledged messages to one peer (etcd's value). */
const MESSAGES_IN_FLIGHT_MAX = 512;

export interface BootProgress {
  /** What is being read. */
  readonly phase: "log" | "keys";
  /** Bytes of the log, or revisions. */
  readonly done: number;
  /** Undefined if the total is not known in advance. */
  readonly total: number | undefined;
}

/** Everything that boot has opened; the caller must close it. */
export interface Booted {
  readonly kind: "new" | "restart";
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly layout: Layout;
  readonly node: RawNode;
  readonly storage: MemoryStorage;
  readonly wal: WalWriter;
  readonly snapshots: SnapshotStore;
  readonly backend: Backend;
  readonly membership: Membership;
  readonly snapshotData: SnapshotData;
  readonly progress: Progress;
  /** The snapshot before the first entry of the log; undefined if the log starts at entry 1. */
  readonly snapshot: Snapshot | undefined;
  /** Members of the cluster to join, which are not in the log yet. */
  readonly joined: readonly Member[];
  /** Set while this member must not vote, because the end of its log was damaged. */
  readonly damagedEnd: DamagedEnd | undefined;
  /** The version that the member acts as, until the cluster version changes. */
  readonly version: EtcdVersion;
  /** Whether `snapshot` was made from `db`, and is in no file. */
  readonly lacksSnapshotFile: boolean;
  /** Index of an entry after `snapshot` that forces this member to be a voter (`storage/membership/forced-voter.ts`); 0 without one. */
  readonly forcedAt: number;
  /** Until this entry is applied, the other members are those that `--force-new-cluster` has removed; 0 if it has not. */
  readonly aloneAt: number;
  /** The forced starts in the log, this one included. */
  readonly forks: readonly Fork[];
}

export interface BootHooks {
  readonly onProgress?: (progress: BootProgress) => void;
  readonly onBackendFailure: (error: Error) => void;
  /** Reads the tables in `db`. Called before anything is changed: a damaged page is a reason to refuse. */
  readonly openTables: (backend: Backend) => Promise<void>;
  readonly timings: StorageTimings;
  /** Called only for a directory that was never used. */
  readonly identify?: (() => Promise<Identity>) | undefined;
  /** Whether a forced start also keeps the entries that are not known to be committed. A lost leader may have acknowledged them. */
  readonly forcesWholeLog?: boolean | undefined;
}

/** @throws MemberError, or an error of the module that failed; the directory is unchanged then */
export async function boot(
  platform: Platform,
  transport: PeerTransport | undefined,
  options: MemberOptions,
  hooks: BootHooks,
): Promise<Booted> {
  checkOptions(options);
  const layout = layoutOf(options.dataDir, options.walDir);
  const restart = await walExists(platform.disk, layout.walDir);
  const opened: { close(): Promise<void> }[] = [];
  try {
    if (restart) return await restartOrFallBack(platform, options, layout, hooks, opened);
    if (hooks.identify !== undefined) await checkNeverUsed(platform, options, layout, hooks);
    const identity = await (hooks.identify?.() ?? identify(platform, transport, options));
    return await startMember(platform, options, layout, hooks, opened, identity);
  } catch (error) {
    await closeAfterFailure(opened);
    throw error;
  }
}

/** Empties the list. */
async function closeAfterFailure(opened: { close(): Promise<void> }[]): Promise<void> {
  for (const resource of opened.splice(0).reverse()) await resource.close().catch(() => undefined); // the first failure is the one to report
}

// ---- a new member -------------------------------------------------------------------------------------------------

/** The IDs and the cluster of a member without a log. */
export interface Identity {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Initial members of a new cluster, including this one; empty when joining a cluster. */
  readonly founders: readonly Member[];
  /** Members of the cluster to join. */
  readonly joined: readonly Member[];
  readonly version: EtcdVersion;
}

async function identify(
  platform: Platform,
  transport: PeerTransport | undefined,
  options: MemberOptions,
): Promise<Identity> {
  const resolve = (urls: readonly string[]): Promise<Resolved> => resolvePeerUrls(platform, urls);
  await checkInitialCluster(options, resolve);
  if (options.initialClusterState === "existing" || options.initialCluster.size > 1)
    mustHaveTransport(transport, options);
  if (options.initialClusterState === "existing") {
    const { memberId, clusterId, members, clusterVersion } = await findCluster(
      mustHaveTransport(transport, options),
      options,
      resolve,
    );
    const version = serverVersionOf(options.emulate, clusterVersion);
    checkLearners(options, version, members);
    return { memberId, clusterId, founders: [], joined: members, version };
  }
  const { members, self, clusterId } = initialCluster(options);
  if (transport !== undefined) await checkNotBootstrapped(transport, options, self.id);
  return {
    memberId: self.id,
    clusterId,
    founders: members,
    joined: [],
    version: serverVersionOf(options.emulate, undefined),
  };
}

/** The checks of `startMember`, without creating anything. */
async function checkNeverUsed(
  platform: Platform,
  options: MemberOptions,
  layout: Layout,
  hooks: BootHooks,
): Promise<void> {
  checkUnused(layout, 0, await snapshotIndexes(platform.disk, layout));
  if (((await platform.disk.stat(layout.dbPath))?.size ?? 0) === 0) return;
  const backend = await openBackend(platform, options, layout, hooks);
  try {
    checkUnused(layout, loadProgress(backend).consistentIndex, []);
  } finally {
    await backend.close();
  }
}

function mustHaveTransport(transport: PeerTransport | undefined, options: MemberOptions): PeerTransport {
  if (transport !== undefined) return transport;
  throw new MemberError(
    "OPTIONS_INVALID",
    `member "${options.name}" is part of a cluster with several members, but has no peer URL to listen on: set --listen-peer-urls`,
  );
}

async function startMember(
  platform: Platform,
  options: MemberOptions,
  layout: Layout,
  hooks: BootHooks,
  opened: { close(): Promise<void> }[],
  { memberId, clusterId, founders, joined, version }: Identity,
): Promise<Booted> {
  const { disk, log } = platform;
  checkUnused(layout, 0, await snapshotIndexes(disk, layout));
  await makeFolders(disk, layout);
  const backend = await openBackend(platform, options, layout, hooks);
  opened.push(backend);
  const progress = loadProgress(backend);
  checkUnused(layout, progress.consistentIndex, []);
  const snapshots = new SnapshotStore({ disk, log }, layout.snapDir, { timings: hooks.timings.snapshots });
  const metadata = encodeWalMetadata({ nodeId: memberId, clusterId });
  const wal = await createWal(platform, layout.walDir, metadata, {
    segmentBytes: options.segmentBytes,
    onSync: hooks.timings.onSync,
    onEncoded: hooks.timings.onEncoded,
  });
  opened.push(wal);
  await hooks.openTables(backend);

  log.info("starting local member", {
    "local-member-id": memberIdText(memberId),
    "cluster-id": memberIdText(clusterId),
  });
  const storage = new MemoryStorage();
  const node = makeNode(platform, options, memberId, storage);
  if (founders.length > 0) bootstrap(node, founders, version);
  const snapshotData = new SnapshotData(undefined);
  const membership = new Membership({ clusterId, localId: memberId }, log, options.learnersMax);
  membership.copyChangesTo(snapshotData);
  return {
    kind: "new",
    memberId,
    clusterId,
    layout,
    node,
    storage,
    wal,
    snapshots,
    backend,
    membership,
    snapshotData,
    progress,
    snapshot: undefined,
    joined,
    damagedEnd: undefined,
    version,
    lacksSnapshotFile: false,
    forcedAt: 0,
    aloneAt: 0,
    forks: [],
  };
}

function initialCluster(options: MemberOptions): { members: Member[]; self: Member; clusterId: bigint } {
  const members = initialMembers(options.initialCluster, options.initialClusterToken);
  const self = members.find((member) => member.name === options.name);
  invariant(self !== undefined, "checked options contain this member");
  return { members, self, clusterId: computeClusterId(members.map((member) => member.id)) };
}

/** Creates the folders with durable names, from the data directory down. */
async function makeFolders(disk: Disk, layout: Layout): Promise<void> {
  const folders = [layout.dataDir, layout.memberDir, layout.snapDir, parentPath(layout.walDir)];
  for (const folder of folders) await makeFolderWithParents(disk, folder);
  // Folders left by a first start that crashed may not have durable names: a power loss would delete them with their content.
  for (const parent of new Set(folders.map((folder) => parentPath(folder)))) {
    await disk.syncFolder(parent).catch((error: unknown) => {
      // The folder above the data directory may belong to another user, who created the data directory and is responsible for its name.
      if (!(error instanceof DiskError) || error.code !== "DISK_DENIED") throw error;
    });
  }
}

/** Creates a folder and its missing parents, with durable names. @throws MemberError `DATA_DIR_UNUSABLE` if the path is not a folder */
export async function makeFolderWithParents(disk: Disk, folder: string): Promise<void> {
  const found = await disk.stat(folder);
  if (found?.kind === "folder") return;
  if (found !== undefined) {
    throw new MemberError(
      "DATA_DIR_UNUSABLE",
      `${folder} is a ${found.kind}, not a folder: move it away or choose another --data-dir`,
    );
  }
  const parent = parentPath(folder);
  if (parent !== folder) await makeFolderWithParents(disk, parent);
  await disk.makeFolder(folder);
  await disk.syncFolder(parent);
}

// ---- a restart ----------------------------------------------------------------------------------------------------

async function restartOrFallBack(
  platform: Platform,
  options: MemberOptions,
  layout: Layout,
  hooks: BootHooks,
  opened: { close(): Promise<void> }[],
): Promise<Booted> {
  try {
    return await restartMember(platform, options, layout, hooks, opened);
  } catch (error) {
    if (!(error instanceof CodedError) || !isDatabaseDamage(String(error.code))) throw error;
    await closeAfterFailure(opened);
    const previous = await planFallback(platform, layout, options.segmentBytes);
    if (previous === undefined) throw error;
    platform.log.warn("the newest transaction of db is damaged: using the previous one, and applying the log again", {
      "consistent-index": previous.facts.consistentIndex,
      error,
    });
    return restartMember(platform, options, layout, hooks, opened, previous);
  }
}

/** @param previous the state of `db` to use instead of the newest one */
async function restartMember(
  platform: Platform,
  options: MemberOptions,
  layout: Layout,
  hooks: BootHooks,
  opened: { close(): Promise<void> }[],
  previous?: PreviousState,
): Promise<Booted> {
  const { disk, log } = platform;
  const { segmentBytes } = options;
  const snapshots = new SnapshotStore({ disk, log }, layout.snapDir, { timings: hooks.timings.snapshots });
  const db = new OpenDb(platform, options, layout, hooks);
  opened.push(db);
  if (((await disk.stat(layout.dbPath))?.size ?? 0) > 0) await db.open(previous?.txid); // its lock keeps other servers out of the directory
  const stored = db.backend === undefined ? undefined : databaseFacts(db.backend);
  const history = await readHistory(platform, layout.walDir, { segmentBytes, chunkBytesMax: START_CHUNK_BYTES });
  let zerosFrom = db.backend === undefined ? undefined : history.end; // only the lock keeps others from writing meanwhile
  const gathered = await gatherStartFacts(platform, layout, history, stored, previous?.abandoned);
  const plan = planStart(gathered.facts);
  const version = versionAtRestart(options.emulate, gathered.facts, plan);
  if (!options.forceNewCluster) checkLearners(options, version, storedLearners(gathered.facts, plan));
  const file = gathered.snapshots.find(({ metadata }) => metadata.index === plan.snapshot?.index);
  const at = plan.snapshot ?? plan.record;
  if (at === undefined) log.info("No snapshot found. Recovering WAL from scratch!");
  else if (file === undefined)
    log.info("no usable snapshot file: reading the members from db", { "snapshot-index": at.index });
  if (plan.rebuilds) {
    log.warn("db is missing or older than the newest snapshot: applying the log again", {
      "consistent-index": stored?.consistentIndex ?? 0,
      "snapshot-index": plan.snapshot?.index ?? 0,
      "last-index": history.lastIndex,
    });
  }
  for (const { name, error } of gathered.damaged) {
    log.warn("failed to read a snap file", { path: joinPath(layout.snapDir, name), error });
  }
  if (plan.database === "received") {
    await db.close();
    zerosFrom = undefined;
    await adoptDatabase(disk, layout, snapshots.databasePath(gathered.facts.received!.snapshotIndex));
  }
  await makeFolderWithParents(disk, layout.snapDir); // it may be missing together with db
  const backend = db.backend ?? (await db.open());
  const progress = loadProgress(backend);
  log.info("recovered v3 backend", {
    "backend-size-bytes": backend.sizeBytes,
    "backend-size-in-use-bytes": backend.sizeInUseBytes,
    "consistent-index": progress.consistentIndex,
  });

  const from = { index: at?.index ?? 0, term: at?.term ?? 0 };
  let damagedEnd = await readDamagedEnd(disk, layout);
  const { nodeId, clusterId } = decodeWalMetadata(history.metadata);
  const isFirstStart = (found: WalContents): boolean => isUnused(at, found) && options.initialClusterState === "new";
  const isDbAhead = options.forceNewCluster && isAheadOfLog(progress, history);
  const stateOf = (found: WalContents): StartState => {
    if (isDbAhead) return stateAheadOfLog(layout, plan, progress, file, found);
    if (plan.record !== undefined) return stateFromDatabase(plan.db!.membership!, progress, found);
    return { snapshot: file, entries: found.entries, hardState: found.hardState };
  };
  const membershipOf = (data: SnapshotData, into: Platform["log"]): Membership => {
    const membership = new Membership({ clusterId, localId: nodeId }, into, options.learnersMax);
    recoverMembership(membership, data.state(), history, plan, version);
    return membership;
  };
  let forced: ForcedLog | undefined;
  const { writer: wal, contents } = await openWal(platform, layout.walDir, from, {
    segmentBytes,
    zerosFrom,
    keptBytesMax: options.workBytes,
    onSync: hooks.timings.onSync,
    onEncoded: hooks.timings.onEncoded,
    onProgress: ({ bytesRead, bytesTotal }) => hooks.onProgress?.({ phase: "log", done: bytesRead, total: bytesTotal }),
    beforeChange: async (found) => {
      if (isFirstStart(found)) {
        await checkInitialCluster(options, (urls) => resolvePeerUrls(platform, urls));
        checkMadeFor(options, layout, found);
      } else if (options.forceNewCluster) {
        const state = stateOf(found);
        const copy = membershipOf(new SnapshotData(state.snapshot?.data), silentLog);
        const last = hooks.forcesWholeLog === true ? (state.entries.at(-1)?.index ?? 0) : 0;
        forced = forceNewCluster(
          copy,
          options.initialAdvertisePeerUrls,
          state,
          Math.max(last, progress.consistentIndex),
        );
      }
      await hooks.openTables(backend);
      if (plan.damagedEnd !== undefined) damagedEnd = await writeDamagedEnd(disk, layout, plan.damagedEnd);
      await backend.makeDurable(); // `db` is unchanged up to here, so a rejected start changes nothing
    },
  });
  opened.push(wal);
  for (const { name } of gathered.damaged) await snapshots.setAside(name);
  await snapshots.clean(); // removes partial files left by a crash
  const state = forced ?? stateOf(contents);
  const forcedAt = lastForcedIndex(state.entries, state.hardState.commit);
  const snapshot = forcedAt > 0 && state.snapshot ? withSimpleConfiguration(state.snapshot) : state.snapshot;
  const snapshotData = new SnapshotData(snapshot?.data);
  const membership = membershipOf(snapshotData, log);
  membership.copyChangesTo(snapshotData);
  membership.recoverDowngrade(backend);

  if (forced !== undefined) {
    await writeForced({ wal, snapshots, log }, contents.hardState, forced, isDbAhead);
    if (damagedEnd !== undefined) await removeMarker(disk, layout); // a forced member has no leader that would send the lost entries
  }
  log.info(forced === undefined ? "restarting local member" : "forcing restart member", {
    "cluster-id": memberIdText(clusterId),
    "local-member-id": memberIdText(nodeId),
    "commit-index": state.hardState.commit,
  });
  const storage = storageFor(state.entries, options.workBytes ?? Infinity);
  if (snapshot !== undefined) storage.applySnapshot(snapshot);
  storage.setHardState(state.hardState);
  storage.append(state.entries);
  // Clients such as Patroni reject a cluster whose term has fallen under the same ID. Only an election raises it: a restored member that came
  // with a high term would depose the leader of a cluster that still runs, and then diverge from it instead of stopping.
  const node = makeNode(platform, options, nodeId, storage, history.restoredAt === 0 ? 0 : backend.restoredTerm);
  // A member that joins a cluster starts with an empty log, which the leader fills.
  if (isFirstStart(contents)) {
    // The interrupted first start did not write the first entries. In etcd a member in this state waits for a leader indefinitely.
    bootstrap(node, initialCluster(options).members, version);
  }
  const appended = forced?.appended ?? [];
  const kept = history.changes.filter(({ index }) => index <= state.hardState.commit - appended.length);
  return {
    kind: "restart",
    memberId: nodeId,
    clusterId,
    layout,
    node,
    storage,
    wal,
    snapshots,
    backend,
    membership,
    snapshotData,
    progress,
    snapshot,
    joined: [],
    damagedEnd: forced === undefined ? damagedEnd : undefined,
    version,
    lacksSnapshotFile: plan.record !== undefined,
    forcedAt,
    aloneAt: forced?.hardState.commit ?? forcedAt,
    forks: forksAmong([...kept, ...appended], history.termAt),
  };
}

/** @param state that of the snapshot; empty without one */
function recoverMembership(
  membership: Membership,
  state: MembershipState,
  { restoredAt, changes }: LogHistory,
  { db, snapshot }: StartPlan,
  version: EtcdVersion,
): void {
  // A restore leaves the cluster version only in `db`, and a leader of 3.6 or 3.7 never writes it to the log.
  const mayBeRestored = restoredAt > 0 || snapshot !== undefined;
  const restored = mayBeRestored && SERVERS[version].keepsRestoredVersion ? db?.membership?.clusterVersion : undefined;
  membership.recover({ ...state, clusterVersion: state.clusterVersion ?? restored });
  if (db === undefined) return;
  const known = [...db.members, ...db.removedMembers];
  membership.recoverLearnerAdditions(pastLearnerAdditions(changes, db.consistentIndex, known));
}

/** Whether a power loss interrupted the first start after the log was created but before its first entries. No other member can know this one yet. */
function isUnused(snapshot: WalSnapshot | undefined, { entries, hardState }: WalContents): boolean {
  return snapshot === undefined && entries.length === 0 && equalHardStates(hardState, EMPTY_HARD_STATE);
}

/** Checks whether a log without entries was created with the same flags. */
function checkMadeFor(options: MemberOptions, layout: Layout, { metadata }: WalContents): void {
  const made = decodeWalMetadata(metadata);
  const { self, clusterId } = initialCluster(options);
  if (self.id === made.nodeId && clusterId === made.clusterId) return;
  const finding =
    `the log in ${layout.walDir} was made for member ${memberIdText(made.nodeId)} of cluster ${memberIdText(made.clusterId)} and ` +
    `has no entries yet, but --initial-cluster and --initial-cluster-token give member ${memberIdText(self.id)} of cluster ` +
    `${memberIdText(clusterId)}: start with the flags of the first start, or remove ${layout.dataDir}, which contains no data`;
  throw new MemberError("CLUSTER_MISMATCH", { finding, flag: "initial-cluster" });
}

function bootstrap(node: RawNode, members: readonly Member[], version: EtcdVersion): void {
  const founders = members.map((member) => ({ id: member.id, context: encodeMember(member) }));
  node.bootstrap(founders, { omitsId: SERVERS[version].omitsFoundingId });
}

/** Whether `db` has entries that the log has lost. A follower of etcd applies entries before its log is synced. */
function isAheadOfLog({ consistentIndex, term }: Progress, { hardState, lastIndex, termAt }: LogHistory): boolean {
  if (consistentIndex <= hardState.commit) return false;
  return consistentIndex > lastIndex || (term !== 0 && termAt(consistentIndex) !== term);
}

/** No leader will send the lost entries to a forced member, so its log continues from `db` as from a leader's snapshot. */
function stateAheadOfLog(
  { dbPath }: Layout,
  { db }: StartPlan,
  progress: Progress,
  file: Snapshot | undefined,
  { hardState: logged, entries }: WalContents,
): StartState {
  const membership = db?.membership;
  if (membership === undefined || membership.members.every(({ isLearner }) => isLearner)) {
    throw new MemberError(
      "LOG_BEHIND_DB",
      `${dbPath} has entries that the log has lost, and lists no voter: restore it as a snapshot, with --skip-hash-check`,
    );
  }
  const term = Math.max(1, logged.term, progress.term);
  const hardState = { ...logged, term, vote: term === logged.term ? logged.vote : 0n };
  const last = { ...progress, term: progress.term || term }; // etcd 3.4 stores no term
  const v2 = new V2Replay(file?.data);
  for (const entry of entries) if (entry.index <= logged.commit) v2.apply(entry);
  return stateFromDatabase(membership, last, { entries: [], hardState }, v2.data());
}

/** @param isSnapshotNew whether the snapshot is not in the log yet */
async function writeForced(
  {
    wal,
    snapshots,
    log,
  }: { readonly wal: WalWriter; readonly snapshots: SnapshotStore; readonly log: Platform["log"] },
  logged: HardState,
  { snapshot, hardState, appended, discarded }: ForcedLog,
  isSnapshotNew: boolean,
): Promise<void> {
  if (discarded > 0) {
    log.info("discarding uncommitted WAL entries", {
      "commit-index-from-wal": logged.commit,
      "number-of-discarded-entries": discarded,
    });
  }
  if (isSnapshotNew && snapshot !== undefined) {
    await snapshots.save(snapshot); // the file, before the record that refers to it
    await logReceivedSnapshot(wal, logged, { metadata: snapshot.metadata, hardState, entries: appended });
  } else await wal.save(hardState, appended);
  await wal.sync();
}

/** `db` while boot determines which file to use. */
class OpenDb {
  readonly #platform: Platform;
  readonly #options: MemberOptions;
  readonly #layout: Layout;
  readonly #hooks: BootHooks;
  backend: Backend | undefined;

  constructor(platform: Platform, options: MemberOptions, layout: Layout, hooks: BootHooks) {
    this.#platform = platform;
    this.#options = options;
    this.#layout = layout;
    this.#hooks = hooks;
  }

  async open(txid?: number): Promise<Backend> {
    this.backend = await openBackend(this.#platform, this.#options, this.#layout, this.#hooks, txid);
    return this.backend;
  }

  async close(): Promise<void> {
    await this.backend?.close();
    this.backend = undefined;
  }
}

/** Durably replaces `db` with a database received with a snapshot. */
export async function adoptDatabase(disk: Disk, layout: Layout, received: string): Promise<void> {
  await disk.rename(received, layout.dbPath);
  await disk.syncFolder(layout.snapDir);
}

/** @param txid the transaction to continue from, if not the newest */
export async function openBackend(
  platform: Platform,
  options: MemberOptions,
  layout: Layout,
  hooks: BootHooks,
  txid?: number,
): Promise<Backend> {
  const cache = options.cacheBytes === undefined ? {} : { cacheBytes: options.cacheBytes };
  const engine = makeBoltEngine(cache);
  try {
    return await Backend.open(
      platform,
      layout.dbPath,
      {
        engine,
        batchIntervalMs: options.batchIntervalMs,
        batchWritesMax: options.batchWritesMax,
        onFailure: hooks.onBackendFailure,
        onCommit: hooks.timings.onCommit,
      },
      txid === undefined ? engine : makeBoltEngine({ ...cache, txid }),
    );
  } catch (error) {
    if (error instanceof CodedError && (error.code === "BOLT_LOCKED" || error.code === "DISK_LOCKED")) {
      throw new MemberError(
        "DATA_DIR_LOCKED",
        `${layout.dbPath} is locked by another process: stop the server that uses ${layout.dataDir} (\`fuser ${layout.dbPath}\` shows its process ID)`,
        { cause: error },
      );
    }
    if (error instanceof DiskError) {
      throw new MemberError("DATA_DIR_UNUSABLE", `cannot open ${layout.dbPath}: ${describeError(error)}`, {
        cause: error,
      });
    }
    throw error;
  }
}

// ---- raft ---------------------------------------------------------------------------------------------------------

function makeNode(
  platform: Platform,
  options: MemberOptions,
  id: bigint,
  storage: MemoryStorage,
  campaignTermMin = 0,
): RawNode {
  return new RawNode({
    id,
    electionTicks: Math.floor(options.electionMs / options.heartbeatMs),
    heartbeatTicks: 1,
    storage,
    asyncStorageWrites: true,
    maxSizePerMessage: MESSAGE_ENTRY_BYTES_MAX,
    maxInflightMessages: MESSAGES_IN_FLIGHT_MAX,
    // Entries in flight to a follower take memory on both members.
    maxInflightBytes: Math.max(
      MESSAGE_ENTRY_BYTES_MAX,
      Math.min(BYTES_IN_FLIGHT_MAX, (options.workBytes ?? Infinity) / 4),
    ),
    checkQuorum: true,
    preVote: options.preVote,
    countsReader: true,
    bindsProposals: true,
    yieldsInPreVote: true,
    campaignTermMin,
    isForcedChange,
    log: raftLogger(platform.log),
    random: platform.random,
  });
}
