/** Opens a backup for a command. Loaded only when a URL is given. */
import type { BackupDependencies, RebuildProgress } from "../../backup/continuous/index.js";
import { openBackupDependencies } from "../../backup/continuous/node/index.js";
import type { NodePlatform } from "../command-line/offline-command.js";
import { openBar, type Bar } from "../print/progress.js";
import { identityFileOf, type BackupFlags } from "./backup-flags.js";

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
export async function withPhases<Value>(
  work: (onProgress: (progress: RebuildProgress) => void) => Promise<Value>,
): Promise<Value> {
  let shown: { readonly phase: string; readonly bar: Bar | undefined } | undefined;
  try {
    return await work(({ phase, done, total }) => {
      if (shown?.phase !== phase) {
        shown?.bar?.close();
        shown = { phase, bar: openBar(TITLES[phase]) };
      }
      shown.bar?.show(done, total);
    });
  } finally {
    shown?.bar?.close();
  }
}
