/**
 * The values of the flags of `walnut archive run`, which backs up a running server, and of `walnut
 * archive verify`, which checks a backup.
 */
import { parseTime } from "../../base/input/typed-values.ts";

/** The flags of `archive run`. Times and rates are strings whose syntax the parser has checked. */
export interface ArchiveFlags extends Readonly<Record<string, unknown>> {
  readonly to: string;
  readonly snapshotInterval: string;
  readonly copyInterval: string;
  readonly keep: string;
  readonly maxReadRate: string;
  readonly listenMetricsUrl?: string;
  readonly endpoints?: string;
  readonly backupRecipient?: readonly string[];
  readonly backupIdentityFile?: string;
  readonly backupRehearsalInterval: string;
  readonly scratch?: string;
}

/** The flags of `archive verify`. */
export interface VerifyFlags {
  readonly backupIdentityFile?: string;
  readonly scratch?: string;
  readonly json?: boolean;
  readonly endpoints?: string;
  readonly clusterDir?: string;
  /**
   * This is not a flag. It is set if the command reads the backup that the cluster directory (made
   * by `walnut init`) names. It is `implied` if the user has left the argument out.
   */
  readonly ownBackup?: "implied" | "named";
}

/**
 * Returns the milliseconds of a valid time flag. Returns undefined if the value is `forever`, or
 * disables what the flag controls.
 */
export function finiteTime(text: string): number | undefined {
  const ms = parseTime(text);
  return ms === Infinity ? undefined : ms;
}
