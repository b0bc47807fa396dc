/** The multi-version store on `db`, and etcd's key-value requests applied to it. */
export * from "./backend.js";
export type * from "./bolt-interface.js";
export * from "./bolt-engine.js";
export { attempt, PageMiss, untilRead, urgently } from "../bolt/page-miss.js";
export { scanBucket } from "./bucket-scan.js";
export { ClosedStore, type HistoryHash } from "./closed-store.js";
export {
  readMarks,
  type CompactionMarks,
  type CompactionOptions,
  type FinishedCompaction,
  type KeyValueHash,
  type StoredHash,
} from "./compaction.js";
export { BackendError, MvccError, type MvccErrorCode } from "./errors.js";
export type { HistoryQuery, HistorySizes, LiveKeyVisitor, Saving } from "./history-sizes.js";
export type { KeySpan } from "./key-index.js";
export * from "./lease-attacher.js";
export { bytesOfPair, type LiveSizes } from "./live-sizes.js";
export * from "./operation-counts.js";
export type { EncodedPairs, EncodedRange } from "./range-reader.js";
export {
  applyCompaction,
  applyPut,
  applyRange,
  applyRangeInSlices,
  applyRangeInSteps,
  readsPreviousPair,
  isOneKey,
  applyDeleteRangeInSteps,
  readRangeInSlices,
  scannedKeysOf,
  spanOf,
} from "./requests.js";
export { rangeReadOf, type RequestRules } from "./request-rules.js";
export { isTombstoneKey, mainOf, revisionBytes, subOf, tombstoneBytes, type Revision } from "./revision.js";
export * from "./store.js";
export { hasOnlyRows, isRow, readStoredRevision } from "./stored-revision.js";
export {
  checkTxnInSlices,
  type EncodedTxn,
  isReadOnlyTxn,
  readTxnInSlices,
  scannedKeysOfTxn,
  applyTxnInSteps,
} from "./txn.js";
export type { WatchLimits } from "./history-scan.js";
export { PackedEvents, type RevisionRange, revisionsOf, type WatchEvents } from "./packed-events.js";
export type { WatchEvent } from "./watch-event.js";
export { Watcher, type WatcherOptions, type WatchReceiver } from "./watcher.js";
export { Watchers } from "./watchers.js";
export { BYTES_PER_SCANNED_KEY } from "./range-reader.js";
export { misplacedRowError, RevisionSequence } from "./revision-sequence.js";
