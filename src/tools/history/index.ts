/** What happened in a cluster, when, and who did it: from the log of a data directory. */
export { type FileTimes, type ReadFileTimes } from "./file-dates.js";
export { spanOfKey, spanOfPrefix, type Span } from "./key-span.js";
export { writeLog, type LogDependencies, type LogOptions, type LogOutput, type LogSummary } from "./log-lines.js";
export { type TimeBounds, type TimeText } from "./time-text.js";
export { historyLines, type HistoryLineOptions, whatHappened } from "./history-lines.js";
export {
  readKeyHistory,
  readStoredHistory,
  type HistoryOptions,
  type KeyHistory,
  type KeyVersion,
} from "./key-history.js";
export { RequestSummaries } from "./kubernetes/request-summaries.js";
export { HistoryError, type HistoryErrorCode } from "./errors.js";
export { indexOfRevision, readRevisions, Revisions } from "./revisions.js";
export { readOutcomes, type Outcomes } from "./outcomes/read-outcomes.js";
export { revisionUpTo } from "./revision-up-to.js";
export { indexAtTime, type IndexAtTime } from "./index-at-time.js";
export { logSourceOf, type DbSource, type DbView, type LogSource } from "./log-source.js";
