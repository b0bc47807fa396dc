/** Opens a backup for a command. Loaded only when a URL is given. */
import type { BackupDependencies } from "../../backup/continuous/dependencies.ts";
import { retryWhileBusy } from "../../backup/continuous/reading/retrying-store.ts";
import type { RebuildProgress } from "../../backup/continuous/reading/progress.ts";
import { openBackupDependencies } from "../../backup/continuous/node/dependencies.ts";
import { formatDuration } from "../../base/go/go-values.ts";
import { note } from "../print/print.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { withBars } from "../print/progress.ts";
import { identityFileOf, type BackupFlags } from "./source.ts";

/** @param signal ends the requests to the store @throws BackupError */
export async function withStore<Value>(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  work: (d: NodePlatform & BackupDependencies) => Promise<Value>,
  signal?: AbortSignal,
): Promise<Value> {
  const identityFile = identityFileOf(flags);
  const d = await openBackupDependencies({ url, identityFile }, platform);
  const close = (): void => d.store.close();
  signal?.addEventListener("abort", close);
  if (signal?.aborted === true) close();
  const waitForStore = (ms: number, { detail }: { readonly detail: string }): Promise<void> => {
    note(`waiting ${formatDuration(ms)} for a busy store: ${detail}`);
    return new Promise((resolve) => void platform.clock.after(ms, resolve, "process"));
  };
  try {
    // Work with a signal has a time limit of its own, or a page that waits for it.
    const store = signal === undefined ? retryWhileBusy(d, waitForStore) : d.store;
    return await work({ ...d, ...platform, store });
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

/** What a reader does in each phase. */
export const PHASE_TITLES = {
  snapshot: "Fetching a snapshot",
  log: "Fetching the log",
  replay: "Replaying",
} as const;

/** Shows a progress bar for each phase. */
export function withPhases<Value>(
  work: (onProgress: (progress: RebuildProgress) => void) => Promise<Value>,
): Promise<Value> {
  return withBars(PHASE_TITLES, (show) =>
    work(({ phase, done, total }) => show(phase, done, total)),
  );
}
