/** Archives the log and snapshots of a running server, so that each point since the oldest snapshot can be recovered. `layout.ts` describes the files. */
export { Archiver, type SnapshotSource } from "./archiver.js";
export { fetchArchive } from "./fetch.js";
export { verifyArchive, type ArchiveReport } from "./verify.js";
export { ARCHIVE_METRICS, archiveSamples } from "./metrics.js";
export { ArchiveError } from "./errors.js";
