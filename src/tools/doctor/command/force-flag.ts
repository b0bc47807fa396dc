/**
 * Names a `--force-new-cluster` that has no effect. A member ignores the flag if its previous start
 * had it too. Without a quorum, it then responds to nobody, so only its files show the cause.
 */
import { Notes } from "../../../server/notes/notes.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { silentLog } from "../../../base/platform/log.ts";
import type { ExaminedDirectory } from "../../../recovery/verdict/clusters.ts";
import { notesPathOf } from "../../../storage/data-directory/layout.ts";
import { note } from "../../../cli/print/print.ts";

/** Prints a note if the member has peers, and would ignore the flag at its next start. */
export async function noteIgnoredForceFlag(
  { disk }: { readonly disk: Disk },
  { facts, verdict }: ExaminedDirectory,
): Promise<void> {
  if (verdict.memberCount < 2) return;
  const { dataDir } = facts.layout;
  const notes = await Notes.read({ disk, log: silentLog }, dataDir);
  if (!notes.content.isForceFlagSpent) return;
  note(
    `the member of ${dataDir} ignores --force-new-cluster, because its last start had that flag too. ` +
      `If the majority is lost for good, delete ${notesPathOf(dataDir)}, and restart the member with the flag. Otherwise remove the flag from its settings`,
  );
}
