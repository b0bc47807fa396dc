/** Opens a backup for a command. Loaded only when a URL is given. */
import type { BackupDependencies, RebuildProgress } from "../../backup/continuous/index.js";
import { openBackupDependencies } from "../../backup/continuous/node/index.js";
import type { NodePlatform } from "../command-line/command.js";
import { withBars } from "../print/progress.js";
import { identityFileOf, type BackupFlags } from "./source.js";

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
  try {
    return await work({ ...d, ...platform });
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

/** What a reader does in each phase. */
export const PHASE_TITLES = { snapshot: "Fetching a snapshot", log: "Fetching the log", replay: "Replaying" } as const;

/** Shows a progress bar for each phase. */
export function withPhases<Value>(
  work: (onProgress: (progress: RebuildProgress) => void) => Promise<Value>,
): Promise<Value> {
  return withBars(PHASE_TITLES, (show) => work(({ phase, done, total }) => show(phase, done, total)));
}
