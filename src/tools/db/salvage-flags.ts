/** The flags and the progress bars of a salvage, which `doctor` and `db salvage` share. */
import type { Disk } from "../../base/platform/disk.ts";
import { releaseMemory } from "../../readers/database/buffer-collector.ts";
import { databaseOf } from "../../readers/source/source-parts.ts";
import type { OnSalvageProgress, SalvagePhase } from "../../recovery/salvage/pace.ts";
import type { Basis } from "../../recovery/salvage/report.ts";
import { withBars } from "../../cli/print/progress.ts";
import { sourceAt } from "../../cli/sources/source.ts";

const PHASE_TITLES: Readonly<Record<SalvagePhase, string>> = {
  walk: "Reading the tree",
  scan: "Scanning other pages",
  sources: "Reading the sources",
  log: "Reading the log",
  keys: "Checking the keys",
  replay: "Applying the log",
  write: "Writing",
};

/**
 * The flags that choose the basis of a salvage: whether it takes its rows from the tree or from all
 * pages. The parser rejects both together.
 */
export interface BasisFlags {
  readonly keepDb: boolean;
  readonly allPages: boolean;
}

/** Returns the basis that the flags choose, or undefined to leave the choice to the salvage. */
export function basisOf({ keepDb, allPages }: BasisFlags): Basis | undefined {
  if (keepDb) return "tree";
  return allPages ? "pages" : undefined;
}

/**
 * Returns the path of the database for each value of `--from`.
 *
 * @throws SourceError
 */
export async function sourceDatabases(
  disk: Disk,
  values: readonly string[] = [],
): Promise<string[]> {
  const paths: string[] = [];
  for (const given of values) {
    const { path } = await databaseOf(disk, await sourceAt(disk, given, "existing"));
    paths.push(path);
  }
  return paths;
}

/**
 * Shows a progress bar for each phase of a salvage while `work` runs. `work` must call `closeBar`
 * before it shows a bar of its own.
 */
export function withSalvageBars<Value>(
  work: (onProgress: OnSalvageProgress, closeBar: () => void) => Promise<Value>,
): Promise<Value> {
  // Memory is released whenever the phase changes. A large salvage runs between two readings of the
  // directory, and twice with `--fix`, and Node would otherwise keep the memory of all these steps.
  return withBars(PHASE_TITLES, work, releaseMemory);
}
