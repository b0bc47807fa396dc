/**
 * Keeps a member without data from bootstrapping an empty cluster while a backup exists.
 *
 * A member that has lost its data, or whose volume is not mounted, looks like a new member. It
 * would bootstrap an empty cluster, and tell clients that their keys do not exist. So a cluster is
 * bootstrapped only when the backup storage has confirmed that there is no backup. This check is
 * for members that autopilot does not restore.
 */
import { CodedError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { MemberError } from "../../server/member/errors.ts";
import type { BackupFinding, BackupService } from "./contract.ts";
import { restoreCommand } from "./restore-command.ts";

const POLL_INTERVAL_MS = 1000;
const WARNING_INTERVAL_MS = 10_000;
/** How long an unreachable storage is tried. It may be starting together with the member. */
const UNREACHABLE_MS_MAX = 60_000;

export interface BootstrapCheckDependencies extends Pick<Platform, "clock" | "log"> {
  readonly backup: Pick<BackupService, "url" | "find">;
  /** Whether another initial member runs. The cluster exists then, and this member is only late. */
  readonly othersRun: () => Promise<boolean>;
  /** Ends the check when the member is stopped. */
  readonly signal?: { throwIfAborted(): void } | undefined;
}

/** What the storage has at the backup's URL, or why it could not be read. */
type PollResult = BackupFinding | { readonly kind: "failed"; readonly error: CodedError<string> };

/**
 * Resolves when the member may start without data: there is no backup, or another initial member
 * runs.
 *
 * @throws MemberError `DATA_DIR_EMPTY` if there is a backup, or if the storage cannot be read
 * @throws the reason of the signal
 */
export async function checkNoBackup(dependencies: BootstrapCheckDependencies): Promise<void> {
  const { clock, log, backup } = dependencies;
  const deadline = clock.now() + UNREACHABLE_MS_MAX;
  const warningTimer = clock.every(WARNING_INTERVAL_MS, () =>
    log.warn(
      "the member has no data, and waits for the backup storage to say whether there is a backup",
      {
        url: backup.url,
      },
    ),
  );
  try {
    for (;;) {
      const result = await pollStorage(dependencies);
      if (result === "others-run" || result.kind === "empty") return;
      if (await dependencies.othersRun()) return;

      const isTransient = result.kind === "failed" && result.error.code === "BACKUP_UNREACHABLE";
      if (!isTransient || clock.now() >= deadline) throw bootstrapRejection(backup.url, result);
      await waitForNextPoll(clock);
    }
  } finally {
    warningTimer.cancel();
  }
}

/**
 * Asks the storage once whether there is a backup. The request may hang for minutes, and neither a
 * stop nor a cluster that needs this member may wait that long. So both are checked meanwhile.
 */
async function pollStorage(
  dependencies: BootstrapCheckDependencies,
): Promise<PollResult | "others-run"> {
  const { clock, backup, othersRun, signal } = dependencies;
  const request = backup.find().catch((error: unknown): PollResult => {
    if (!(error instanceof CodedError)) throw error;
    return { kind: "failed", error };
  });
  for (;;) {
    const result = await Promise.race([request, waitForNextPoll(clock)]);
    signal?.throwIfAborted();
    if (result !== undefined) return result;
    if (await othersRun()) return "others-run";
  }
}

function waitForNextPoll(clock: Clock): Promise<undefined> {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  clock.after(POLL_INTERVAL_MS, () => resolve(undefined));
  return promise;
}

/** Returns the error that ends the start, with the ways out. */
function bootstrapRejection(
  url: string,
  result: Exclude<PollResult, { kind: "empty" }>,
): MemberError {
  const noCluster = "so no empty cluster is bootstrapped";
  if (result.kind === "failed") {
    return new MemberError("DATA_DIR_EMPTY", {
      finding: `this member has no data, and the backup at ${url} cannot be read and may hold data, ${noCluster} (${result.error.detail})`,
      advice:
        "repair the backup storage, or for a new cluster create its bucket or directory. To begin an empty cluster without asking the storage, start once without --backup-url",
    });
  }
  return new MemberError("DATA_DIR_EMPTY", {
    finding: `this member has no data, but the backup at ${url} has the entries up to ${result.index} of cluster ${result.clusterId}, ${noCluster}`,
    advice:
      "check --data-dir and its volume, and start any other members that have data. If all data is lost, for each member run " +
      `${restoreCommand(url)}. To begin a new, empty cluster, give it a --backup-url of its own`,
  });
}
