/**
 * Makes the plan of `walnut undo` from a log and the databases beside it, and carries it out.
 * `tools/undo/find-plan.ts` explains how the old values are found there.
 */
import { join, resolve } from "node:path";
import type { Client } from "../../../client/client.ts";
import type { LogSource } from "../../../readers/log/log-source.ts";
import type { Sources } from "../../../recovery/replay/base-files.ts";
import type { ReplayProgress } from "../../../recovery/replay/replay.ts";
import { visitPlan } from "../find-plan.ts";
import { readUserRequests } from "../user-requests.ts";
import type { NodePlatform } from "../../../cli/command/command.ts";
import { openBar } from "../../../cli/print/progress.ts";
import { withTemporaryDirectory } from "../../../cli/process/temporary-directories.ts";
import { noteFindings } from "../../../cli/sources/damage-notes.ts";
import { withSha256 } from "../../../cli/sources/with-sha256.ts";
import { carryOut } from "./carry-out.ts";
import type { UndoRequest } from "./request.ts";
import type { Selection } from "./selection-flags.ts";

/** The files to read. `log` is the log of `walDir`, with all that belongs to it. */
interface UndoFiles extends Omit<Sources, "onProgress"> {
  readonly log: LogSource | undefined;
}

/** What is to be undone, and where. */
export interface UndoJob {
  readonly request: UndoRequest;
  readonly selection: Selection;
  /** The client of the cluster to write to, or undefined to only list the plan. */
  readonly writer: Client | undefined;
}

/** Returns false if a key was skipped, or may be missing from the plan. */
export function undoFromFiles(
  platform: NodePlatform,
  { log, ...sources }: UndoFiles,
  { request, selection, writer }: UndoJob,
): Promise<boolean> {
  // The base is the database from which the replay starts. If the source is itself a database file,
  // that file is the base, and `--base` names an additional, earlier backup.
  const baseFlag = request.base === undefined ? undefined : resolve(request.base);
  const backup = baseFlag === sources.base ? undefined : baseFlag;

  return withTemporaryDirectory(async (scratch) => {
    using bar = openBar("Reading");
    const dependencies = withSha256(platform);
    const isOfUser =
      request.onlyUser === undefined
        ? undefined
        : await readUserRequests(dependencies, {
            log: log && { ...log, base: baseFlag ?? log.base },
            user: request.onlyUser,
            scratch: join(scratch, "outcomes"),
            onProgress: (done, total) => bar?.show(done, total),
          });
    const options = {
      ...sources,
      ...selection,
      isOfUser,
      points: request.points,
      backup,
      namespace: request.namespace,
      scratch: join(scratch, "db"),
      onFindings: noteFindings,
      onProgress: ({ bytesDone, bytesTotal }: ReplayProgress) => bar?.show(bytesDone, bytesTotal),
    };
    let isComplete = true;
    await visitPlan(dependencies, options, async (plan) => {
      bar?.close();
      isComplete = await carryOut(plan, writer, request);
    });
    return isComplete;
  });
}
