/**
 * The limits and defaults that several modules share, each with its reason. The end of this file
 * checks the relations between them.
 */
import { invariant } from "./errors.ts";
import { gibibytes, kibibytes, mebibytes } from "./units.ts";

/**
 * The size of a WAL segment. As in etcd, it is 64 million bytes, and not 64 MiB. A file may be
 * larger, because the size is checked after a save.
 */
export const SEGMENT_BYTES = 64_000_000;

/** bcrypt uses only this many bytes of a password. Go rejects a longer password, and so does etcd. */
export const PASSWORD_BYTES_MAX = 72;

/**
 * The idle time after which the system probes a TCP connection, as in etcd. The probes close a
 * connection whose other side has disappeared.
 */
export const TCP_KEEP_ALIVE_MS = 30_000;

/** The smallest unit that a disk writes completely. A torn write loses whole sectors. */
export const SECTOR_BYTES = 512;

/**
 * The numbers of WAL segments and of snapshots that a purge keeps (etcd's `--max-wals` and
 * `--max-snapshots`).
 */
export const SEGMENTS_KEPT = 5;
export const SNAPSHOTS_KEPT = 5;

/**
 * A snapshot is taken after this many bytes of applied entries, however few the entries are. Only a
 * snapshot releases WAL segments, and etcd's 10,000 entries can be 15 GB.
 */
export const SNAPSHOT_BYTES = 2 * SEGMENT_BYTES;

/** The interval between purges of old WAL segments and snapshots, as in etcd. */
export const PURGE_INTERVAL_MS = 30_000;

/** Maximum size of a client request, etcd's `--max-request-bytes`. */
export const REQUEST_BYTES_MAX = mebibytes(1.5);

/**
 * The largest request that is written to the WAL, whatever `--max-request-bytes` says. Node writes
 * less than 2 GiB at once, and a save may have other entries, too.
 */
export const LOGGED_REQUEST_BYTES_MAX = gibibytes(1);

/**
 * Every reader accepts entries of this total size at once, which is the most that gRPC and bbolt
 * allow. It depends on no flag, because an entry may come from a member with other flags, or from
 * etcd.
 */
export const ENTRIES_BYTES_MAX = gibibytes(2);

/** The largest response, as in etcd. gRPC's clients accept no larger message. */
export const RESPONSE_BYTES_MAX = gibibytes(2) - 1;

/** Additional size allowed for the encoding of a request on the wire (as in etcd). */
export const REQUEST_OVERHEAD_BYTES = kibibytes(512);

/** Maximum number of operations in one transaction, etcd's `--max-txn-ops`. */
export const TXN_OPERATIONS_MAX = 128;

/**
 * The maximum nesting of transactions. Recursive functions apply each accepted transaction, on
 * every member and again at each start, and Node's stack is enough for about 1,500 levels. etcd has
 * no limit except `--max-txn-ops`, and needs seconds for 4,000 levels.
 */
export const TXN_LEVELS_MAX = 500;

/**
 * After a snapshot, this many entries up to its index stay in raft's log for slow followers, as in
 * etcd.
 */
export const CATCH_UP_ENTRIES = 5_000;

/**
 * A leader sends missing entries to a learner at this rate, so that it does not delay other users
 * of the machine or the network.
 */
export const CATCH_UP_BYTES_PER_SECOND = mebibytes(4);
/** A learner's messages are throttled only if raft sends it this many bytes at once. */
export const CATCH_UP_THROTTLED_BYTES_MIN = mebibytes(8);
/**
 * No message to a learner is throttled for longer than this, because the leader keeps its entries
 * in memory meanwhile.
 */
export const CATCH_UP_DELAY_MS_MAX = 10_000;

/**
 * The verification of a database pauses for other work at most this long in total, and so does the
 * installation of a received database.
 */
export const SNAPSHOT_PAUSES_MS_MAX = 4_000;

/** The default of etcd's `--quota-backend-bytes`. */
export const QUOTA_BYTES_DEFAULT = gibibytes(2);

/** A batch of writes to `db` is committed after this time or this many writes, as in etcd. */
export const BATCH_INTERVAL_MS = 100;
export const BATCH_WRITES_MAX = 10_000;

/**
 * A compaction scans this many revisions in one batch, and then pauses. These are the defaults of
 * etcd's `--experimental-compaction-*` flags.
 */
export const COMPACTION_BATCH_MAX = 1_000;
export const COMPACTION_PAUSE_MS = 10;
/**
 * A batch of a compaction also ends at this many bytes of values. They are read and hashed in one
 * event loop iteration, which takes about 2 ms.
 */
export const COMPACTION_BATCH_BYTES_MAX = mebibytes(2);

/**
 * This many revocations of expired leases may be proposed at the same time. Each is an entry, and
 * the requests of clients queue behind them. A lower limit would delay the expiry where commits are
 * slow; etcd allows 16. The test campaign `leases` checks both the expiry and the latency of puts.
 */
export const REVOCATIONS_IN_FLIGHT_MAX = 100;

/**
 * The interval between checkpoints of the remaining time of long leases, and the number of leases
 * in one checkpoint entry. Both are as in etcd.
 */
export const LEASE_CHECKPOINT_MS = 300_000;
export const LEASE_CHECKPOINTS_PER_ENTRY = 1_000;

/**
 * The maximum size of the entries in one message between members (etcd's `maxSizePerMsg`). It also
 * limits the requests that are proposed together.
 */
export const MESSAGE_ENTRY_BYTES_MAX = mebibytes(1);

/**
 * New proposals are rejected while more entries than this are committed but not applied (etcd's
 * `maxGapBetweenApplyAndCommitIndex`).
 */
export const APPLY_BACKLOG_MAX = 5_000;

/**
 * The numbers of messages that may be queued for one stream to a peer, and for the pipeline, which
 * is used while there is no stream. Further messages are dropped, as in etcd.
 */
export const STREAM_MESSAGES_MAX = 4_096;
export const PIPELINE_MESSAGES_MAX = 64;
/** Parallel requests of the pipeline (as in etcd). */
export const PIPELINE_REQUESTS_MAX = 4;
/**
 * A member opens at most this many connections for small requests to one peer, and further requests
 * share them. The connections of six followers then fit into the leader's `PEER_CONNECTIONS_MAX`.
 */
export const PEER_CALL_CONNECTIONS_MAX = 64;
/**
 * This replaces `PEER_CALL_CONNECTIONS_MAX` if the peer runs etcd or an earlier release of Walnut,
 * where the renewal of an expired lease blocks a connection. The connections of two followers stay
 * within `PEER_CONNECTIONS_MAX`.
 */
export const BLOCKING_PEER_CALL_CONNECTIONS_MAX = 224;

/**
 * The maximum size of the entries that are queued for one stream. Beyond it, raft falls back to
 * probing the follower. etcd's only limit is raft's 512 appends of 1 MiB.
 */
export const STREAM_BYTES_MAX = mebibytes(64);

/**
 * A leader waits when a follower has not acknowledged this many bytes of entries, so that the
 * stream's queue does not overflow.
 */
export const BYTES_IN_FLIGHT_MAX = mebibytes(48);

/** The messages of a stream are encoded in batches of about this size, which takes less than 1 ms. */
export const STREAM_WRITE_BYTES = kibibytes(256);

/**
 * The maximum number of entries in one message. Raft puts at most `MESSAGE_ENTRY_BYTES_MAX` into a
 * message with several entries, and an entry with a request takes more than 8 bytes.
 */
export const PEER_MESSAGE_ENTRIES_MAX = 131_072;

/**
 * The memory budget for all pipeline requests that are being received, which anybody can send. A
 * larger `--max-request-bytes` raises it.
 */
export const PEER_REQUESTS_BYTES_MAX = mebibytes(256);

/** The maximum size of the body of a small request from a peer, such as `/members/hashkv`. */
export const PEER_BODY_BYTES_MAX = kibibytes(64);
/**
 * The maximum size of a peer's response to this member's request. It does not apply to the keys of
 * a lease.
 */
export const PEER_RESPONSE_BYTES_MAX = mebibytes(4);

/**
 * The maximum number of connections to the peer port. Each member of a large cluster opens about
 * ten, for its two streams, its pipeline and its probes.
 */
export const PEER_CONNECTIONS_MAX = 512;

/**
 * The maximum number of peers that are known only from their own requests, as the leader is to a
 * joining member, and the maximum number of URLs of each such peer.
 */
export const PEER_REMOTES_MAX = 64;
export const PEER_URLS_MAX = 16;

/**
 * This many events are sent to watchers in one event loop iteration, which takes about 5 ms. An
 * event counts once for each watcher. The remaining watchers become unsynced. In later iterations
 * they get several events at once, which costs less for each event.
 */
export const WATCH_DELIVERIES_PER_ITERATION_MAX = 10_000;

/**
 * An unsynced watcher gets at most this many revisions at once (etcd's `watchBatchMaxRevs`). A
 * revision is sent as a whole, however large it is. But only this many of its changes are read in
 * one event loop iteration, so the events of a larger transaction are sent in a later iteration.
 */
export const WATCH_SCAN_ROWS_MAX = 1_000;
/**
 * A response to an unsynced watcher also ends at this size, for which etcd has no limit. It bounds
 * what a stream without a reader can buffer above its threshold.
 */
export const WATCH_RESPONSE_BYTES_MAX = kibibytes(256);

/**
 * One scan of the history delivers at most this many bytes, counted once for each watcher that it
 * serves. Copying them takes one to two milliseconds.
 */
export const WATCH_SCAN_BYTES_MAX = mebibytes(2);

/** The default and the minimum of etcd's `--experimental-watch-progress-notify-interval`. */
export const WATCH_PROGRESS_MS = 600_000;
export const WATCH_PROGRESS_MS_MIN = 100;

/**
 * A revision from here on is taken for the result of a recovery. Every automatic revision bump gets
 * this far, and few clusters do so by their writes.
 */
export const BUMPED_REVISION_MIN = 1_000_000_000;

/**
 * The longest time that work is planned to run without a pause, because the event loop must also
 * send heartbeats.
 */
export const SLICE_MS_MAX = 10;

/**
 * Long requests pause after this time. A put needs the event loop four or five times, and waits for
 * the end of a time slice each time.
 */
export const REQUEST_SLICE_MS = 1;

/** How far back `walnut doctor` looks for slow disks, failed writes and a lack of CPU time. */
export const RECENT_MINUTES = 15;

invariant(SEGMENT_BYTES % SECTOR_BYTES === 0, "a segment ends on a sector boundary");
invariant(REQUEST_BYTES_MAX < SEGMENT_BYTES, "a request fits into a segment");
invariant(
  CATCH_UP_THROTTLED_BYTES_MIN > MESSAGE_ENTRY_BYTES_MAX,
  "a single message is not delayed",
);
invariant(
  LOGGED_REQUEST_BYTES_MAX + SEGMENT_BYTES < ENTRIES_BYTES_MAX,
  "what is logged can be read",
);
invariant(STREAM_WRITE_BYTES < STREAM_BYTES_MAX, "a batch of a stream is smaller than its queue");
invariant(
  BYTES_IN_FLIGHT_MAX + REQUEST_BYTES_MAX < STREAM_BYTES_MAX,
  "the entries in flight fit into that queue",
);

/** The most bytes of a file that one call of the service Log returns. */
export const LOG_READ_BYTES_MAX = kibibytes(512);

/** The longest time for which the service Log holds a listing back until there is a new entry. */
export const LOG_WAIT_MS = 1_000;
