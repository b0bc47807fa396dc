/** Reads a whole record for a test or the simulation. */
import type { Disk } from "../../../base/platform/disk.ts";
import type { Entry } from "../../../base/proto/raft.ts";
import type { Outcome } from "../outcome.ts";
import { OutcomeReader } from "../reader.ts";

/** Returns each outcome that a reader believes, by its index. The entries must be in log order. */
export async function believedOutcomes(
  disk: Disk,
  outcomesDir: string,
  entries: readonly Pick<Entry, "index" | "term" | "data">[],
): Promise<Map<number, Outcome>> {
  const reader = await OutcomeReader.open(disk, outcomesDir);
  const believed = new Map<number, Outcome>();
  for (const [position, entry] of entries.entries()) {
    reader.add(entry);
    // The reader forgets the entries before a gap, so ask before each gap, and at the end.
    if (entries[position + 1]?.index === entry.index + 1) continue;
    let start = position;
    while (entries[start - 1]?.index === entries[start]!.index - 1) start--;
    await readRange(reader, entries[start]!.index, entry.index, believed);
  }
  return believed;
}

async function readRange(
  reader: OutcomeReader,
  firstIndex: number,
  lastIndex: number,
  believed: Map<number, Outcome>,
): Promise<void> {
  let index = firstIndex;
  while (index <= lastIndex) {
    const recorded = await reader.read(index);
    if (recorded.kind === "end") return;
    if (recorded.kind !== "outcomes") index = recorded.nextIndex;
    else for (const outcome of recorded.outcomes) believed.set(index++, outcome);
  }
}
