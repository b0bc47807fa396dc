/** etcd's write-ahead log: create, open, append, read, verify, repair. `docs/internals/formats/wal.md` describes the format. */
export { decodeWalMetadata, encodeWalMetadata, type WalMetadata, type WalSnapshot } from "../../base/proto/wal.js";
export { judgeLogEnd, type EndVerdict, type LogEndFacts } from "./end-verdict.js";
export { WalError, type WalErrorCode, type WalPlace } from "./errors.js";
export { type IndexRange } from "./index-ranges.js";
export { parseSegmentName, segmentName, type SegmentName } from "./segment-names.js";
export { type SnapshotPoint } from "./arguments.js";
export { createWal } from "./create.js";
export { listSegments, walExists } from "./folder.js";
export { openWal, type OpenOptions } from "./open.js";
export { readWal, type WalContents } from "./read.js";
export { repairWal, type RepairReport } from "./repair.js";
export { validSnapshotEntries, verifyWal, type VerifyReport } from "./verify.js";
export {
  type DamagedTail,
  type DamageKind,
  type LogCounts,
  type OnProgress,
  type ReadDependencies,
  type ReadProgress,
} from "./reader.js";
export { scanWal, type ScannedRecord, type ScanOptions } from "./scan.js";
export { WalWriter, type WalDependencies, type WalOptions } from "./writer.js";
