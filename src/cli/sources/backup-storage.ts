/** Opens the storage of a backup for a command. This file is loaded only if a backup is read. */
import type { BackupDependencies } from "../../backup/continuous/dependencies.ts";
import { openBackupDependencies } from "../../backup/continuous/node/dependencies.ts";
import type { RebuildProgress } from "../../backup/continuous/reading/progress.ts";
import { retryWhileBusy } from "../../backup/continuous/reading/retrying-store.ts";
import { formatDuration } from "../../base/go/go-values.ts";
import type { NodePlatform } from "../command/command.ts";
import { note } from "../print/print.ts";
import { withBars } from "../print/progress.ts";
import { type BackupFlags, identityFileOf } from "./backup-flags.ts";

/** The platform of a command, together with the storage and the codec of an open backup. */
export type BackupPlatform = NodePlatform & BackupDependencies;

/** The title of the progress bar for each phase in which a backup is read. */
export const PHASE_TITLES = {
  snapshot: "Fetching a snapshot",
  log: "Fetching the log",
  replay: "Replaying",
} as const;

/**
 * Runs `work` with the backup at a URL, and closes its storage afterwards.
 *
 * @param signal aborts the requests to the storage. Without a signal, a request to a busy storage
 *   is repeated after a pause. With a signal it fails, because such work has a time limit of its
 *   own, or a web page that waits for it.
 * @throws BackupError
 */
export async function withBackupStorage<Value>(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  work: (dependencies: BackupPlatform) => Promise<Value>,
  signal?: AbortSignal,
): Promise<Value> {
  const identityFile = identityFileOf(flags);
  const backup = await openBackupDependencies({ url, identityFile }, platform);
  const close = (): void => backup.store.close();
  signal?.addEventListener("abort", close);
  if (signal?.aborted === true) close();

  const waitForStorage = (ms: number, { detail }: { readonly detail: string }): Promise<void> => {
    note(`waiting ${formatDuration(ms)} for the busy backup storage: ${detail}`);
    return new Promise((resolve) => void platform.clock.after(ms, resolve, "process"));
  };
  try {
    const store = signal === undefined ? retryWhileBusy(backup, waitForStorage) : backup.store;
    return await work({ ...backup, ...platform, store });
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

/** Shows a progress bar for each phase in which `work` reads a backup. */
export function withPhaseBars<Value>(
  work: (onProgress: (progress: RebuildProgress) => void) => Promise<Value>,
): Promise<Value> {
  return withBars(PHASE_TITLES, (show) =>
    work(({ phase, done, total }) => show(phase, done, total)),
  );
}
