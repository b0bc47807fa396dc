/** The flags of `snapshot restore`, and the settings that the command derives from them. */
import type { RestoreOptions } from "../../../recovery/restore/restore.ts";
import type { BackupFlags } from "../../sources/backup-flags.ts";
import type { Point } from "../../command/flag-values.ts";

/** The flags that say how to read a snapshot or a backup. `autopilot restore` has them, too. */
export interface SourceFlags extends BackupFlags {
  readonly skipHashCheck?: boolean;
  readonly acceptLoss?: boolean;
  readonly restoreAccess?: boolean;
  /** The point in the backup up to which it is restored. */
  readonly to?: Point | "end";
}

/** All flags of `snapshot restore`. */
export interface RestoreFlags extends SourceFlags {
  readonly dataDir?: string;
  readonly walDir?: string;
  readonly name: string;
  readonly initialCluster: string;
  readonly initialClusterToken: string;
  readonly initialAdvertisePeerUrls: string;
  readonly bumpRevision?: string;
  readonly markCompacted?: boolean;
  /** Whether the result is a copy that runs beside its source, instead of replacing it. */
  readonly copy?: boolean;
}

/** The options of a restore, apart from its source. */
export type RestoreSettings = Omit<RestoreOptions, "snapshot">;
