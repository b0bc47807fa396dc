/** The flags of `walnut archive`, for the module that parses them and those that use them. */
export { parseTime } from "../../base/go-duration.js";

/** The values of the flags of `archive run`, as they were given; `parseTime` and `Number` read them. */
export interface ArchiveFlags extends Readonly<Record<string, unknown>> {
  readonly to: string;
  readonly snapshotInterval: string;
  readonly copyInterval: string;
  readonly keep: string;
  readonly maxReadRate: string;
  readonly archiveCommand?: string;
  readonly archiveTimeout: string;
  readonly listenMetricsUrl?: string;
  readonly endpoints?: string;
  readonly backupRecipient?: readonly string[];
  readonly backupIdentityFile?: string;
  readonly backupRehearsalInterval: string;
  readonly scratch?: string;
}

/** The values of the flags of `archive verify`. */
export interface VerifyFlags {
  readonly backupIdentityFile?: string;
  readonly scratch?: string;
  readonly json?: boolean;
}

/** The values of the flags of `archive fetch`. */
export interface FetchFlags {
  readonly restoreCommand: string;
  readonly all?: boolean;
  readonly index?: number;
}
