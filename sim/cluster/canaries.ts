/**
 * Bugs that are added to the server on purpose; each one existed or could have existed. The
 * simulation must detect all of them, to prove that its checks work.
 *
 * A canary changes a source file when it is loaded, so that the product has no switch for it. The
 * changed text must occur exactly once, whatever its white space: a canary that does not match the
 * code any more is an error, instead of running an unchanged server.
 */
import { readFileSync } from "node:fs";
import { AUTOPILOT_CANARIES } from "./autopilot/canaries.ts";
import { BACKUP_CANARIES } from "./backup/canaries.ts";
import { patched, type Patch } from "./canary-hooks.ts";
import type { Canary } from "./canary.ts";
import { ONLY_OWN_VOTE_AWAITED, VOTES_BEFORE_WRITE } from "./election-canaries.ts";
import { CARELESS_CANARIES } from "./careless/canaries.ts";
import { LOCK_CANARIES } from "./lock-canaries.ts";

/** A change in one file. */
function change(file: string, find: string, replace: string): Canary["changes"][number] {
  return { file, find, replace };
}

export const CANARIES: readonly Canary[] = [
  // ---- durability ----
  {
    name: "ack-before-fsync",
    what: "a save is acknowledged before its sync",
    changes: [
      change(
        "src/server/member/log/ready-loop.ts",
        "await wal.save(hardState, message.entries);",
        "void wal.save(hardState, message.entries);",
      ),
    ],
  },
  {
    name: "ack-before-fsync-alone",
    what: "a cluster of one acknowledges before its sync",
    members: 1,
    changes: [
      change(
        "src/server/member/log/ready-loop.ts",
        "await wal.save(hardState, message.entries);",
        "void wal.save(hardState, message.entries);",
      ),
    ],
  },
  {
    name: "empty-save-overtakes",
    what: "a save without entries resolves before an earlier one",
    changes: [
      change(
        "src/storage/wal/writer.ts",
        "if (isEmptySave && !this.#queue.isBusy)",
        "if (isEmptySave)",
      ),
    ],
  },
  {
    name: "follower-acks-early",
    what: "a follower's acknowledgement does not wait for its disk",
    changes: [
      change(
        "src/raft/core.ts",
        "if (promisesDurability(type))",
        "if (promisesDurability(type) && (type !== MessageType.appendResponse || sent.to === this.id))",
      ),
    ],
  },
  {
    name: "vote-not-durable",
    what: "a vote is sent before it is durable",
    changes: [
      change(
        "src/raft/core.ts",
        "if (promisesDurability(type))",
        "if (promisesDurability(type) && (type !== MessageType.voteResponse || sent.to === this.id))",
      ),
    ],
  },
  {
    name: "vote-not-synced",
    what: "a save that only changes the vote is not synced",
    changes: [
      change("src/storage/wal/writer.ts", "return isNewTerm || isNewVote;", "return false;"),
    ],
  },
  {
    name: "fsync-retried",
    what: "a failed sync is ignored, and the next one is trusted",
    changes: [
      change(
        "src/storage/wal/writing/segment-appender.ts",
        "catch (error) { throw this.#diskFailure(code, action, error); }",
        'catch (error) { if (code !== "FSYNC_FAILED") throw this.#diskFailure(code, action, error); }',
      ),
      change(
        "src/storage/wal/writing/segment-appender.ts",
        'catch (error) { throw this.#diskFailure("FSYNC_FAILED", "write and sync", error); } this.#reportSyncTime(startedAt);',
        "catch {} this.#reportSyncTime(startedAt);",
      ),
    ],
  },
  {
    name: "clean-pages-trusted",
    what: "the last segment is not written again at the start, although a failed sync may have lost parts of it",
    changes: [
      change(
        "src/storage/wal/open.ts",
        "await copyBytes(file, file, end.offset); await writeZeros(file, end.offset, fileSize); await file.sync();",
        "",
      ),
    ],
  },
  {
    name: "applied-before-durable",
    what: "entries are applied before they are durable on the member's own disk",
    changes: [
      change(
        "src/raft/log/log.ts",
        "return allowUnstable ? this.committed : Math.min(this.committed, this.unstable.offset - 1);",
        "return this.committed;",
      ),
    ],
  },
  // ---- segments and files ----
  {
    name: "cut-without-folder-sync",
    what: "entries are acknowledged in a segment whose name is not durable",
    changes: [
      change(
        "src/storage/wal/writing/segment-appender.ts",
        'await this.#callDisk("FSYNC_FAILED", "sync of the directory", () => disk.syncFolder(directory)); this.#isCutting = false;',
        "this.#isCutting = false;",
      ),
    ],
  },
  {
    name: "tail-not-zeroed",
    what: "bytes after the end of the log are not removed when it is opened",
    changes: [
      change(
        "src/storage/wal/open.ts",
        "await writeZeros(file, end.offset, fileSize); await file.sync();",
        "await file.sync();",
      ),
      change(
        "src/storage/wal/repair.ts",
        "await file.truncate(offset); await file.sync();",
        "await file.sync();",
      ),
    ],
  },
  {
    name: "old-snapshot-hides-segment",
    what: "a snapshot record older than its segment is treated as the end of the log",
    changes: [
      change(
        "src/storage/wal/format/log-rules.ts",
        "snapshot.index > (this.lastIndex ?? this.#firstIndex - 2)",
        "snapshot.index > (this.lastIndex ?? -1)",
      ),
    ],
  },
  {
    name: "stale-entries-resurrected",
    what: "entries that were overwritten below a snapshot reappear at the next start",
    changes: [
      change(
        "src/storage/wal/reading/contents-sink.ts",
        "if (index < nextIndex) this.dropAfter(index - 1);",
        "if (index < nextIndex && index >= this.#firstIndex) this.dropAfter(index - 1);",
      ),
    ],
  },
  {
    name: "replaced-entries-resurrected",
    what: "entries that a leader's snapshot replaced reappear at the next start",
    changes: [
      change(
        "src/storage/wal/reading/reader.ts",
        "if (this.#rules.snapshotDiscardsEntries)",
        "if (this.#rules.snapshotDiscardsEntries && this.#stopAt === -1)",
      ),
    ],
  },
  {
    name: "unknown-snapshot-loaded",
    what: "a snapshot file that is not recorded in the log is loaded",
    changes: [
      change(
        "src/server/member/start/plan/start-facts.ts",
        "return log.snapshots.some((record) => record.index === index && record.term === term);",
        "return true;",
      ),
    ],
  },
  {
    name: "published-without-sync",
    what: "snapshot files and others get their name before their bytes are durable",
    changes: [change("src/base/platform/publish.ts", "await file.sync();", "")],
  },
  {
    name: "published-without-folder-sync",
    what: "the names of snapshot files are not durable when they are recorded in the log",
    members: 5,
    changes: [
      change("src/base/platform/publish.ts", "await disk.syncFolder(parentPath(final));", ""),
    ],
  },
  {
    name: "partial-database-installed",
    what: "an aborted stream leaves an incomplete database that is treated as complete",
    changes: [
      change(
        "src/storage/snap/snapshot-store.ts",
        "async (file) => { for await (const chunk of stream) {",
        "async (file) => { const untilBroken = async function* () { try { yield* stream; } catch { return; } }; for await (const chunk of untilBroken()) {",
      ),
      // A received database is checked before it is used, which would detect this bug.
      change(
        "src/server/member/snapshots/snapshot-exchange.ts",
        "await checkReceivedDatabase(platform, path, index);",
        "",
      ),
    ],
  },
  {
    name: "db-older-than-snapshot",
    what: "a snapshot is taken without a commit of db before it",
    changes: [
      change(
        "src/server/member/snapshots/snapshotter.ts",
        "await currentTables.tables.backend.commitNow();",
        "",
      ),
    ],
  },
  // ---- db ----
  {
    name: "index-outside-transaction",
    what: "the consistent index is committed after the changes up to it",
    changes: [
      change(
        "src/storage/mvcc/backend/committer.ts",
        "this.#owner.beforeCommit(); this.cancelTimer(); durable = this.#batch.commit(); this.#batch.beginNext();",
        "this.cancelTimer(); durable = this.#batch.commit(); this.#batch.beginNext(); this.#owner.beforeCommit();",
      ),
    ],
  },
  {
    name: "entries-applied-twice",
    what: "after a restart entries are applied again that are already in db",
    changes: [
      change(
        "src/server/member/tables/applier.ts",
        "const isFresh = entry.index > this.#progress.consistentIndex;",
        "const isFresh = true;",
      ),
    ],
  },
  {
    name: "defragmented-without-index",
    what: "the defragmented file has the last changes without their consistent index",
    changes: [
      change(
        "src/storage/mvcc/backend/defragmenter.ts",
        "batches.beforeCommit(); copy.applyAll();",
        "copy.applyAll();",
      ),
    ],
  },
  {
    name: "revision-lost-by-compaction",
    what: "a compaction removes the newest revision, a deletion, and the revision decreases after a restart",
    changes: [
      change(
        "src/storage/mvcc/compaction/compaction-sweep.ts",
        'subOf(key, keyStart)) ? "keep"',
        'subOf(key, keyStart)) && keyEnd - keyStart === 17 ? "keep"',
      ),
      change(
        "src/storage/mvcc/store.ts",
        "this.#revision = Math.max(restorer.lastRevision, compactRevision);",
        "this.#revision = restorer.lastRevision;",
      ),
    ],
  },
  {
    name: "compaction-not-marked",
    what: "revisions are deleted, two at a time, without recording the compaction: after a crash some of them are left",
    changes: [
      change(
        "src/storage/mvcc/compaction/compaction.ts",
        "options.compactionBatchMax ?? COMPACTION_BATCH_MAX",
        "2",
      ),
      change(
        "src/storage/mvcc/compaction/compaction.ts",
        "const startedAt = clock.now(); await backend.commitNow();",
        "const startedAt = clock.now();",
      ),
      change(
        "src/storage/mvcc/compaction/compaction.ts",
        "backend.put(BUCKETS.meta, META_KEYS.scheduledCompaction, revisionBytes(revision, 0));",
        "",
      ),
    ],
  },
  {
    name: "transaction-applied-in-part",
    what: "a transaction that reads a compacted revision is rejected after its first writes",
    changes: [
      change(
        "src/storage/mvcc/requests/txn-checks.ts",
        "throw compactedError(revision, view.compactRevision);",
        "return;",
      ),
      change(
        "src/storage/mvcc/requests/requests.ts",
        "throw toFatalError(error);",
        "txn.end(); throw error;",
      ),
    ],
  },
  {
    name: "meta-before-pages",
    what: "a meta page of db may reach the disk before the pages that it refers to",
    changes: [
      change(
        "src/storage/bolt/commit/commit-queue.ts",
        "if (this.#settings.sync) await this.#file.datasync(); this.#completedSyncs++;",
        "this.#completedSyncs++;",
      ),
      change(
        "src/storage/bolt/commit/page-writer.ts",
        "await this.#file.writeDurably([bytes], id * this.#pageSize);",
        "await this.#file.write([bytes], id * this.#pageSize).then(() => this.#file.datasync());",
      ),
    ],
  },
  {
    name: "db-of-a-killed-process-trusted",
    what: "pages that a killed process left in the system's cache are treated as durable",
    changes: [
      change(
        "src/storage/bolt/open.ts",
        "if (!readOnly && options.sync !== false)",
        "if (readOnly && options.sync !== false)",
      ),
      // This sync, too, would hide the bug.
      change(
        "src/storage/bolt/commit/commit-queue.ts",
        "this.#openedMetaRewrite = this.#writer.writeMeta(this.#openedMeta);",
        "this.#openedMetaRewrite = Promise.resolve();",
      ),
    ],
  },
  {
    name: "sum-keeps-merged-page",
    what: "the sum in the meta page keeps the checksum of a page that was merged into its neighbour",
    changes: [
      change(
        "src/storage/bolt/tree/bucket-tree.ts",
        "allocator.free(id, pageCount, checksum)",
        "allocator.free(id, pageCount, { value: 0 })",
      ),
    ],
  },
  // ---- reads ----
  {
    name: "read-without-quorum",
    what: "a leader answers linearizable reads without checking that it is still the leader",
    changes: [
      change(
        "src/raft/roles/leader-reads.ts",
        'core.config.readOnlyOption === "lease-based" || core.tracker.isOnlyVoter(core.id)',
        "true",
      ),
    ],
  },
  {
    name: "proposal-without-its-term",
    what: "a delayed proposal is appended in a later term, although its member has made it again",
    members: 3,
    changes: [
      change(
        "src/server/member/start/steps/raft-node.ts",
        "bindsProposals: true",
        "bindsProposals: false",
      ),
    ],
  },
  {
    name: "proposal-repeated-too-early",
    what: "a proposal is made again as soon as there is a new leader, which may have it in its log",
    members: 3,
    changes: [
      change(
        "src/server/member/log/proposals.ts",
        "if (awaitsEarlierTerm) return;",
        "if (awaitsEarlierTerm) this.onTermBegun(term);",
      ),
    ],
  },
  {
    name: "resent-proposal-appended-twice",
    what: "a leader appends both a proposal and its resent copy",
    members: 3,
    changes: [
      change(
        "src/server/member/peers/repeated-proposals.ts",
        "this.#newer.has(key) || this.#older.has(key) || this.#resent.has(key)",
        "!isResent && (this.#newer.has(key) || this.#older.has(key))",
      ),
    ],
  },
  {
    name: "proposal-repeated-after-a-snapshot",
    what: "a proposal that a snapshot has skipped is taken for lost",
    members: 3,
    changes: [
      change(
        "src/server/member/snapshots/snapshot-installer.ts",
        "proposals.onSnapshotInstalled();",
        "",
      ),
    ],
  },
  {
    name: "proposal-outlives-its-caller",
    what: "a write is proposed, or proposed again, after its client has given it up",
    members: 3,
    changes: [
      change(
        "src/server/member/log/proposals.ts",
        "wait.isSettled || !isAbandoned(context)",
        "true",
      ),
    ],
  },
  {
    name: "proposal-arrives-twice",
    what: "a leader appends a repeated message again",
    members: 3,
    changes: [
      change("src/server/member/peers/repeated-proposals.ts", "this.#remember(key, id);", ""),
    ],
  },
  {
    name: "read-on-a-lease",
    what: "a leader answers reads without asking a majority",
    changes: [
      change(
        "src/server/member/start/steps/raft-node.ts",
        "checkQuorum: true,",
        'checkQuorum: true, readOnlyOption: "lease-based",',
      ),
    ],
  },
  {
    name: "read-index-used-again",
    what: "a late response to an earlier read confirms a later one",
    changes: [
      change(
        "src/server/member/keys/linearizable-reads.ts",
        "&& isResponseTo(round, state)",
        "&& round.reads.length > 0",
      ),
    ],
  },
  {
    name: "read-before-applied",
    what: "a read does not wait until its index is applied",
    changes: [
      change(
        "src/server/member/keys/linearizable-reads.ts",
        "if (appliedIndex < round.readIndex) return;",
        "",
      ),
    ],
  },
  {
    name: "read-before-first-commit",
    what: "a new leader answers reads before it has committed an entry of its term",
    changes: [
      change(
        "src/raft/roles/leader-reads.ts",
        "if (core.hasCommittedInTerm()) {",
        "if (core.term > 0) {",
      ),
    ],
  },
  // ---- watch ----
  {
    name: "watch-event-lost-when-behind",
    what: "a watcher that is blocked loses events",
    changes: [
      change(
        "src/storage/mvcc/watch/watcher-states.ts",
        "watcher.nextRevision = revision;",
        "watcher.nextRevision = revision + 1;",
      ),
    ],
  },
  {
    name: "watch-event-repeated-when-behind",
    what: "a slow watcher receives the previous event again",
    changes: [
      change(
        "src/storage/mvcc/watch/watcher-states.ts",
        "watcher.nextRevision = revision;",
        "watcher.nextRevision = revision - 1;",
      ),
    ],
  },
  {
    name: "watch-begins-one-late",
    what: "a watch that is resumed misses its first revision",
    changes: [
      change(
        "src/storage/mvcc/watch/watchers.ts",
        "watcher.nextRevision = startRevision > 0 ? startRevision : this.revision + 1;",
        "watcher.nextRevision = startRevision > 0 ? startRevision + 1 : this.revision + 1;",
      ),
    ],
  },
  {
    name: "watch-rewinds-after-snapshot",
    what: "after a leader's snapshot watchers receive the last revision again",
    changes: [
      change(
        "src/storage/mvcc/watch/watcher-states.ts",
        "watcher.nextRevision = Math.max(watcher.nextRevision, this.#lastRevision + 1);",
        "watcher.nextRevision = Math.max(Math.min(watcher.nextRevision, this.#lastRevision), this.#lastRevision);",
      ),
    ],
  },
  {
    name: "watch-events-lost-at-snapshot",
    what: "existing watchers do not receive the changes in a leader's snapshot",
    changes: [
      change(
        "src/storage/mvcc/watch/watcher-states.ts",
        "if (watcher.nextRevision > store.revision) this.#markCaughtUp(watcher); }",
        "this.#markCaughtUp(watcher); }",
      ),
    ],
  },
  {
    name: "watch-progress-too-early",
    what: "a progress notification is sent before a watcher has received all events",
    changes: [
      change(
        "src/storage/mvcc/watch/watchers.ts",
        'return watcher.state === "synced" && this.revision >= watcher.options.startRevision;',
        "return this.revision >= watcher.options.startRevision;",
      ),
    ],
  },
  {
    name: "watch-torn-between-pieces",
    what: "when a part of the history ends within a revision, the rest of the revision is skipped",
    changes: [
      change(
        "src/storage/mvcc/watch/catch-up/history-scan.ts",
        "isPaused = this.#isStepOver;",
        "if (this.#isStepOver) return (this.#endRevision = revision + 1), false;",
      ),
    ],
  },
  {
    name: "watch-compaction-not-reported",
    what: "a watcher whose history is compacted continues with the remaining part",
    changes: [
      change(
        "src/storage/mvcc/watch/catch-up/scan-planner.ts",
        "else if (isCompacted) {",
        "else if (false) {",
      ),
    ],
  },
  {
    name: "watch-future-revision-reported-early",
    what: "a watcher with a future start revision receives earlier events",
    changes: [
      change(
        "src/storage/mvcc/watch/live-delivery.ts",
        "if (watcher.nextRevision > event.revision) continue;",
        "",
      ),
    ],
  },
  {
    name: "watch-previous-too-old",
    what: "the previous value of a change is read one revision too early",
    changes: [
      change(
        "src/storage/mvcc/range/key-value-reader.ts",
        "this.#index.visitAt({ key, end: undefined }, revision - 1, (row,",
        "this.#index.visitAt({ key, end: undefined }, revision - 2, (row,",
      ),
    ],
  },
  // ---- leases ----
  {
    name: "lease-expired-by-follower",
    what: "every member expires leases, not only the one that receives renewals",
    changes: [
      change(
        "src/server/member/cluster/leader-changes.ts",
        "leaseExpirer.onLeadership(leadership.isLeader,",
        "leaseExpirer.onLeadership(leadership.hasLeader,",
      ),
      change("src/server/member/log/proposals.ts", 'scope !== "this leader"', "true"),
      change(
        "src/server/member/leases/lease-expirer.ts",
        "await leaseConsensus.confirmLeadership();",
        "",
      ),
    ],
  },
  {
    name: "lease-early-after-election",
    what: "a new leader restarts leases with half of their time",
    changes: [
      change(
        "src/server/lease/lease-expiry.ts",
        "now + startingSecondsOf(this.#rows, row) * 1000 + this.#extendMs",
        "now + startingSecondsOf(this.#rows, row) * 500",
      ),
    ],
  },
  {
    name: "lease-keys-not-deleted",
    what: "the keys of a lease are not deleted when it ends",
    changes: [
      change(
        "src/server/lease/leases.ts",
        "for (const [i, position] of positions.entries()) { const key =",
        "for (const [i, position] of [].entries()) { const key =",
      ),
    ],
  },
  {
    name: "lease-keys-deleted-one-by-one",
    what: "the keys of a lease are deleted in separate revisions",
    changes: [
      change(
        "src/server/lease/leases.ts",
        "const txn = store.write();",
        "let txn = store.write();",
      ),
      change(
        "src/server/lease/leases.ts",
        "txn.deleteKey(key);",
        "txn.deleteKey(key); txn.end(); txn = store.write();",
      ),
    ],
  },
  {
    name: "attachment-lost-at-restart",
    what: "a restart, and a leader's snapshot, lose the attachment of keys to leases",
    changes: [
      change(
        "src/storage/mvcc/key-index/index-restorer.ts",
        "const isAttached = this.#leases.attach(lease, key);",
        "const isAttached = true;",
      ),
    ],
  },
  {
    name: "lease-not-stored",
    what: "a lease is stored only in memory: a restart, and a leader's snapshot, lose it",
    changes: [
      change(
        "src/server/lease/leases.ts",
        "this.#persist(row); this.#expiry.onGranted",
        "this.#expiry.onGranted",
      ),
    ],
  },
  {
    name: "revocation-not-logged",
    what: "the leader removes expired leases only from its own state",
    changes: [
      change(
        "src/server/member/leases/lease-consensus.ts",
        'await loggedRequests.request({ ID: 1n, leaseRevoke: { ID } }, caller, "this leader");',
        "currentTables.tables.leases.revoke(ID, currentTables.tables.store);",
      ),
    ],
  },
  {
    name: "renewed-without-right",
    what: "a deposed leader that was paused still renews leases",
    faults: ["freeze"],
    changes: [
      change(
        "src/server/member/cluster/leadership.ts",
        "this.isLeader && !this.#staleLeader.mayBeStale(this.#dependencies.clock.now())",
        "this.isLeader",
      ),
    ],
  },
  {
    name: "lease-reported-before-applied",
    what: "a leader whose disk hangs does not find a lease that other members have already applied and returned",
    changes: [
      change(
        "src/server/member/leases/lease-freshness.ts",
        "this.#unappliedChanges.indexFor(subject, currentTables.appliedIndex)",
        "currentTables.commitIndex",
      ),
    ],
  },
  {
    name: "checkpoint-shortens-renewal",
    what: "a renewal restarts a lease only with the remaining time of the last checkpoint",
    changes: [
      change(
        "src/server/member/leases/lease-expirer.ts",
        "else if (this.#hasCheckpoint(id))",
        "else if (false)",
      ),
    ],
  },
  {
    name: "stall-goes-unnoticed",
    what: "a leader whose disk hangs keeps leading, and leases expire while their renewals wait for it",
    holdsLeases: true,
    changes: [
      change("src/server/member/cluster/ticks.ts", "this.#watchDisk();", ""),
      change("src/server/member/leases/lease-expirer.ts", "this.#holdCounts.keys()", "[]"),
    ],
  },
  {
    name: "renewal-waits-for-old-leader",
    what: "a follower waits for the answer of a leader that hangs, while the lease expires on the new one",
    members: 3,
    changes: [
      change(
        "src/server/member/leases/leader-calls.ts",
        "leadership.unlessChanged(forward(transport, leader.peerUrls))",
        "forward(transport, leader.peerUrls)",
      ),
    ],
  },
  {
    name: "leases-expire-in-a-pause",
    what: "leases expire while the process does not run, although their renewals have arrived",
    members: 1,
    changes: [
      change(
        "src/server/member/leases/lease-expirer.ts",
        "isStalled ? 0 : pauseAfterMs",
        "Infinity",
      ),
    ],
  },
  // ---- authentication ----
  {
    name: "rights-kept-after-a-change",
    what: "cached permissions are not updated when users or roles change",
    changes: [
      change(
        "src/server/auth/permission-cache.ts",
        "if (equalBytes(user.name, name))",
        "if (false)",
      ),
      change(
        "src/server/auth/permission-cache.ts",
        "if (user.roles.includes(name)) this.#byUsername",
        "if (false) this.#byUsername",
      ),
    ],
  },
  {
    name: "puts-not-checked-when-applied",
    what: "a put is applied without checking permissions",
    changes: [
      change(
        "src/server/member/tables/key-applier.ts",
        "this.#dependencies.auth.checks?.put(caller, put);",
        "",
      ),
    ],
  },
  {
    name: "auth-revision-not-compared",
    what: "a request that was authenticated before the last change of users is applied without another check",
    changes: [
      change("src/server/auth/auth-tables.ts", "if (revision < this.#revision) {", "if (false) {"),
    ],
  },
  {
    name: "token-outlives-its-user",
    what: "the tokens of a deleted user are valid for a new user with the same name",
    changes: [
      change(
        "src/server/auth/auth-tables.ts",
        'this.#tokens.invalidate(name); this.#log.info("deleted a user"',
        'this.#log.info("deleted a user"',
      ),
    ],
  },
  {
    name: "nested-transactions-not-checked",
    what: "permissions are not checked in nested transactions",
    changes: [
      change("src/server/auth/request-checks.ts", "this.#checkTxn(caller, request.value);", ""),
    ],
    hasAuth: true,
  },
  {
    name: "previous-pair-without-permission",
    what: "a put returns the previous value to a user who may write but not read",
    changes: [
      change(
        "src/server/auth/request-checks.ts",
        'if (prevKv) this.#tables.assertPermission("read", caller, key, EMPTY_BYTES);',
        "",
      ),
    ],
  },
  // ---- raft ----
  {
    name: "older-terms-committed-by-counting",
    what: "a leader commits entries of earlier terms by counting the members that have them (figure 8 in the raft paper)",
    changes: [
      change(
        "src/raft/log/log.ts",
        "if (id.term === 0 || id.index <= this.committed || !this.matches(id))",
        "if (id.term === 0 || id.index <= this.committed)",
      ),
    ],
  },
  {
    name: "append-without-match",
    what: "entries are appended after one that is not in the leader's log",
    changes: [
      change(
        "src/raft/log/log.ts",
        "if (!this.matches(previous)) return undefined;",
        "if (previous.index > this.lastIndex()) return undefined;",
      ),
    ],
  },
  {
    name: "old-term-accepted",
    what: "messages of an older term are accepted like those of the current term",
    changes: [
      change(
        "src/raft/core.ts",
        "else if (message.term !== 0 && message.term < this.term) {",
        "else if (message.term !== 0 && message.term < this.term && message.type !== MessageType.append) {",
      ),
    ],
  },
  {
    name: "vote-for-a-shorter-log",
    what: "a vote is granted without checking the candidate's log",
    changes: [
      change(
        "src/raft/roles/election.ts",
        "if (mayVote && core.log.isUpToDate({ term: request.logTerm, index: request.index })) {",
        "if (mayVote) {",
      ),
    ],
  },
  {
    name: "half-is-a-majority",
    what: "an entry is committed when it is on one voter fewer than a majority",
    changes: [
      change(
        "src/raft/membership/quorum.ts",
        "indexes[count - majorityOf(count)]",
        "indexes[count - majorityOf(count) + 1]",
      ),
    ],
  },
  VOTES_BEFORE_WRITE,
  ONLY_OWN_VOTE_AWAITED,
  {
    name: "vote-forgotten-at-restart",
    what: "a vote is forgotten after a restart",
    changes: [
      change("src/raft/core.ts", "this.term = term; this.vote = vote; }", "this.term = term; }"),
    ],
  },
  ...AUTOPILOT_CANARIES,
  ...BACKUP_CANARIES,
  ...CARELESS_CANARIES,
  ...LOCK_CANARIES,
];

/** @throws Error when there is no canary with this name */
export function canaryNamed(name: string): Canary {
  const canary = CANARIES.find((each) => each.name === name);
  if (canary === undefined) {
    throw new Error(
      `there is no canary "${name}"; there are ${CANARIES.map((each) => each.name).join(", ")}`,
    );
  }
  return canary;
}

export function patchesOf(canary: Canary): Patch[] {
  return canary.changes.map(({ file, find, replace }) => ({
    url: new URL(`../../${file}`, import.meta.url).href,
    find,
    replace,
  }));
}

/** @throws Error when a changed text does not occur exactly once */
export function checkApplies(canary: Canary): void {
  const texts = new Map<string, string>();
  for (const { url, find, replace } of patchesOf(canary)) {
    texts.set(
      url,
      patched(texts.get(url) ?? readFileSync(new URL(url), "utf8"), find, replace, url),
    );
  }
}
