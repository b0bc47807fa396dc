/**
 * The calls between the member's thread and the backup's worker. A _source_ is the object through
 * which the backup reads the member. A source and a snapshot cannot pass between threads, so they
 * stay in the member's thread, and the calls name them by IDs.
 */
import type { LogLine } from "../../../base/platform/node/logging/forwarded-log.ts";
import type {
  BackupService,
  BackupSetup,
  BackupSource,
  BackupState,
  HandledStatus,
  KeysHash,
  SourceStatus,
} from "../../service/contract.ts";

export type SourcePaths = Pick<BackupSource, "walDir" | "memberDir">;

/** The methods of `BackupService` whose arguments and results pass between the threads unchanged. */
export type Forwarded = Omit<
  BackupService,
  "url" | "keyIds" | "state" | "follow" | "unfollow" | "answerFor" | "close"
>;

/** The calls that the worker serves. */
export interface BackupCalls extends Pick<BackupService, "unfollow" | "answerFor" | "close"> {
  /** Checks the settings, and returns the URL and the keys. It must be the first call. */
  open(setup: BackupSetup): Promise<Pick<BackupService, "url" | "keyIds">>;
  /** Begins to back up the source with this ID. */
  follow(sourceId: number, paths: SourcePaths): void;
  /** Calls a method of the worker's `Backup`. */
  forward(name: keyof Forwarded, args: readonly unknown[]): Promise<unknown>;
}

/** The calls that the member's thread serves. */
export interface MemberCalls {
  /** Writes a line to the member's log. */
  log(line: LogLine): void;
  /**
   * Delivers the backup's state, and shows that the worker is alive.
   *
   * @param state undefined until the backup is first used
   * @param heapBytes the size of the worker's heap
   */
  report(state: BackupState | undefined, keyIds?: readonly string[], heapBytes?: number): void;
  status(sourceId: number, handled?: HandledStatus): Promise<SourceStatus>;
  hash(sourceId: number): Promise<KeysHash>;
  /** Returns the next part of a snapshot, or undefined at its end. A new ID opens a snapshot. */
  nextPart(sourceId: number, snapshotId: number): Promise<Uint8Array | undefined>;
  /** Closes a snapshot. */
  release(sourceId: number, snapshotId: number): void;
}
