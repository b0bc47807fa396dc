/** Opens a backup for a command. Loaded only when a URL is given. */
import type { BackupDependencies, RebuildProgress } from "../../backup/continuous/index.js";
import { openBackupDependencies } from "../../backup/continuous/node/index.js";
import type { NodePlatform } from "../command-line/command.js";
import { withBars } from "../print/progress.js";
import { identityFileOf, type BackupFlags } from "./source.js";

/** @throws BackupError */
export async function withStore<Value>(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  work: (d: NodePlatform & BackupDependencies) => Promise<Value>,
): Promise<Value> {
  const identityFile = identityFileOf(flags);
  const d = await openBackupDependencies({ url, identityFile }, platform);
  try {
    return await work({ ...d, ...platform });
  } finally {
    d.store.close();
  }
}

const TITLES = { snapshot: "Fetching a snapshot", log: "Fetching the log", replay: "Replaying" } as const;

/** Shows a progress bar for each phase. */
export function withPhases<Value>(
  work: (onProgress: (progress: RebuildProgress) => void) => Promise<Value>,
): Promise<Value> {
  return withBars(TITLES, (show) => work(({ phase, done, total }) => show(phase, done, total)));
}
