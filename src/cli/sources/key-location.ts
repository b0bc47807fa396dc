/**
 * Finds the file or server from which `export` and `diff` read the keys of a source.
 *
 * A member commits `db` only now and then, so after a crash its newest writes are only in the log.
 * The log is then applied to a temporary copy of `db`, as by `walnut recover --to end`.
 */
import { join } from "node:path";
import { CodedError, describeError } from "../../base/errors.ts";
import type { Recovered } from "../../recovery/replay/recover.ts";
import type { DatabaseLocation } from "../../readers/database/open.ts";
import type { Source } from "../../readers/source/source.ts";
import type { Clients } from "../connection/client-flags.ts";
import { endOfLogLines } from "../print/end-of-log.ts";
import { note } from "../print/print.ts";
import { withBar } from "../print/progress.ts";
import { withTemporaryDirectory } from "../process/temporary-directories.ts";
import type { DatabaseFlags } from "./backup-flags.ts";
import type { ReadingPlatform } from "./damage-notes.ts";
import { replaySources, withDatabase } from "./local-source.ts";
import { isBehindLog } from "./scope-notes.ts";
import { withoutSyncs } from "./scratch.ts";
import { databaseLocation } from "./source.ts";
import { withSha256 } from "./with-sha256.ts";

/** A location, with the last revision that is known to be committed if it has later entries. */
export type KeyLocation = DatabaseLocation & { readonly committedRevision?: number | undefined };

/**
 * Runs `work` with the location of the source's newest keys.
 *
 * @param clients must be given if the source is a server
 */
export async function withKeyLocation<Value>(
  platform: ReadingPlatform,
  source: Source,
  flags: DatabaseFlags,
  clients: Clients | undefined,
  work: (location: KeyLocation) => Promise<Value>,
): Promise<Value> {
  const readAsItIs = (): Promise<Value> =>
    withDatabase(platform, source, flags, async (local) =>
      work(await databaseLocation(platform.disk, local, note, clients)),
    );
  if (!(await isBehindLog(platform.disk, source))) return readAsItIs();

  return withTemporaryDirectory(async (directory) => {
    const path = join(directory, "db");
    const recovered = await applyLog(platform, source, path);
    if (recovered === undefined) return readAsItIs();
    return work({ path, name: source.given, committedRevision: recovered.committedRevision });
  });
}

/**
 * Writes the state at the end of the source's log to `output`. Returns undefined if that fails.
 * Then, or if the state may lack writes, the command fails after it has printed what it has.
 */
async function applyLog(
  platform: ReadingPlatform,
  source: Source,
  output: string,
): Promise<Recovered | undefined> {
  const { recover } = await import("../../recovery/replay/recover.ts");
  try {
    const sources = await replaySources(platform.disk, source, {});
    const recovered = await withBar("Applying the log", (show) =>
      recover(withSha256(withoutSyncs(platform)), {
        ...sources,
        to: undefined,
        output,
        isOfMember: true,
        onProgress: ({ bytesDone, bytesTotal }) => show(bytesDone, bytesTotal),
        onPassedOver: note,
      }),
    );

    const { index, logFault, warnings = [] } = recovered;
    const summary = [
      `the db of ${source.given} is behind its log, as after a crash: this output has the log up to entry ${index!}.`,
      ...endOfLogLines(recovered),
      ...warnings,
    ].join(" ");
    if (logFault === undefined && warnings.length === 0) note(summary);
    else platform.onIncomplete(summary);
    return recovered;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    platform.onIncomplete(`the log of ${source.given} cannot be applied: ${describeError(error)}`);
    return undefined;
  }
}
