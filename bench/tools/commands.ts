/** The commands that read a data directory without its server, as they are measured. */
import { join } from "node:path";
import type { LargeDirectory } from "./directory.js";

export interface ToolCommand {
  /** The words after `walnut`, with the paths of one directory. */
  readonly args: readonly string[];
  /** Exit codes that mean success; 0 by default. */
  readonly exitCodes?: readonly number[];
  /** What it creates, which is removed before each run. */
  readonly writes?: string;
  /** Files and folders that are removed after its last run. */
  readonly removes?: readonly string[];
}

/** @param scratch an existing folder for what the commands write */
export function toolCommands(
  { dataDir, archive, hotKey, deletion, revision }: LargeDirectory,
  scratch: string,
): ToolCommand[] {
  const recovered = join(scratch, "recovered.db");
  const restored = join(scratch, "restored");
  return [
    { args: ["doctor", dataDir] },
    { args: ["wal", "verify", dataDir] },
    { args: ["wal", "dump", dataDir] },
    { args: ["wal", "repair", dataDir] },
    { args: ["db", "check", dataDir] },
    { args: ["db", "stats", dataDir] },
    { args: ["log", dataDir] },
    { args: ["log", dataDir, "--json"] },
    { args: ["log", dataDir, "--key", hotKey] },
    { args: ["log", dataDir, "--from", `rev:${revision - 10}`] },
    { args: ["log", dataDir, "--revisions"] },
    { args: ["history", dataDir, hotKey] },
    { args: ["sizes", dataDir] },
    { args: ["export", dataDir] },
    { args: ["export", dataDir, "--format", "yaml"] },
    { args: ["snapshot", "status", join(dataDir, "member", "snap", "db")] },
    {
      args: ["snapshot", "restore", join(dataDir, "member", "snap", "db"), "--skip-hash-check", "--data-dir", restored],
      writes: restored,
      removes: [restored],
    },
    { args: ["undo", dataDir, "--revision", String(deletion.revision)] },
    { args: ["undo", dataDir, "--index", String(deletion.index)] },
    { args: ["archive", "verify", archive, "--scratch", scratch] },
    // Some revisions before the end, so that `diff` has to compare the keys.
    { args: ["recover", dataDir, "--to", `rev:${revision - 10}`, "-o", recovered], writes: recovered },
    { args: ["diff", dataDir, recovered], exitCodes: [1], removes: [recovered] },
  ];
}
