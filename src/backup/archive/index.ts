/** Archives the log and snapshots of a running server, so that each point since the oldest snapshot can be recovered. `layout.ts` describes the files. */
export { Archiver, type ArchiveFigures, type ArchiverOptions, type SnapshotSource } from "./archiver.js";
export { entryAt, lastEntryBy, timeOfEntry, type Arrival } from "./arrival-times.js";
export { type RunCommand } from "./carrier.js";
export { fetchArchive, type Fetched } from "./fetch.js";
export { verifyArchive, type ArchiveReport, type VerifyDependencies } from "./verify.js";
export { ARCHIVE_METRICS, archiveSamples } from "./metrics.js";
export { ArchiveError, type ArchiveErrorCode } from "./errors.js";
