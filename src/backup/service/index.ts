/** A member's side of its continuous backup (docs/operate/backup.md). `backup/continuous` does the work. */
export * from "./contract.js";
export { isClientWrite } from "./client-writes.js";
export { BackupError, BackupRejection, isUnreadable, type BackupErrorCode } from "./errors.js";
export {
  UNCOUNTED,
  type WriteCounts,
  isContained,
  maybeForkFrom,
  relate,
  type History,
  type Relation,
} from "./histories.js";
export { checkNoBackup, type FoundingDependencies } from "./founding.js";
export { sourceOfMember, type StartFacts } from "./member-source.js";
export { BACKUP_METRICS, backupSamples, lagMsOf } from "./metrics.js";
export * from "./ownership.js";
export { restoreCommand } from "./restore-command.js";
export { advertisedBy, sharesNoAddress } from "./places.js";
