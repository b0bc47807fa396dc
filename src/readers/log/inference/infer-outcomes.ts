/** Infers the outcomes of the entries that a member has not recorded. */
import { CodedError, describeError } from "../../../base/errors.ts";
import { type BaseFile, liveCopyOf, readOrCopy } from "../../../recovery/replay/base-files.ts";
import type { ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { tableOf, withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import { readFinalEntries } from "../entries/final-entries.ts";
import { type KnownOutcome, OPEN_OUTCOME } from "../entries/known-outcome.ts";
import type { LogEntry } from "../entries/log-entry.ts";
import type { LogSource } from "../log-source.ts";
import { Admission } from "./admission.ts";
import { KnownState } from "./known-state.ts";
import { outcomeOf } from "./marks.ts";

export interface InferOptions {
  /** The path of a scratch file. The caller removes it, and its `liveCopyOf`. */
  readonly scratch: string;
  readonly toIndex?: number | undefined;
  /** The inference waits for a returned promise. */
  readonly onProgress: (done: number, total: number) => void | Promise<void>;
}

export interface InferredOutcomes {
  /** Ask in the order of the log. The entry may have been appended after the inference. */
  outcomeOf(entry: LogEntry): KnownOutcome;
  /**
   * Returns the last entry up to which a replay shows what really happened, if it starts from the
   * database with this consistent index. The index 0 stands for a replay from entry 1.
   */
  replayableTo(baseIndex: number): number;
  /** The source's databases, oldest first. */
  readonly databases: readonly BaseFile[];
  /** Sentences for the user about the files that could not be read. */
  readonly problems: readonly string[];
}

export async function inferOutcomes(
  dependencies: ReplayDependencies,
  source: LogSource,
  { scratch, onProgress }: InferOptions,
): Promise<InferredOutcomes> {
  const problems: string[] = [];
  const databases: BaseFile[] = [];
  const noteProblem = (error: unknown): void => {
    if (!(error instanceof CodedError)) throw error;
    problems.push(`the outcomes of some requests are not known: ${describeError(error)}`);
  };

  const runPass = async (senders?: Admission["senders"]): Promise<Admission> => {
    const states = [new KnownState()];
    for (const { path } of databases) {
      await withDatabaseFile(dependencies, path, (read) => {
        states.push(new KnownState(tableOf(read)));
      }).catch(noteProblem);
    }
    const admission = new Admission(states, senders);
    await readFinalEntries(
      dependencies,
      source,
      {},
      {
        onEntries: (entries) => entries.forEach((entry) => follow(admission, entry)),
        onRestore: () => admission.onSnapshot(admission.lastIndex),
        onPause: async ({ bytesRead, bytesTotal }) => {
          await onProgress(bytesRead, bytesTotal);
          return true;
        },
      },
    );
    admission.end();
    return admission;
  };

  let admission = await runPass();
  if (admission.lacksState) {
    for (const path of new Set([source.base, source.db])) {
      if (path === undefined || (await dependencies.disk.stat(path))?.kind !== "file") continue;
      await readOrCopy(dependencies, path, liveCopyOf(scratch)).then((file) => {
        if (file.consistentIndex > 0) databases.push(file);
      }, noteProblem);
    }
    databases.sort((a, b) => a.consistentIndex - b.consistentIndex);
    admission = await runPass();
  }
  if (admission.lacksSender) admission = await runPass(admission.senders);

  return {
    outcomeOf: (entry) => {
      follow(admission, entry);
      const { outcome, error, succeeded } = outcomeOf(admission.marks.of(entry.index));
      return { ...OPEN_OUTCOME, verdict: outcome, rejection: error, branches: [succeeded] };
    },
    replayableTo: (baseIndex) => admission.replayableTo(baseIndex),
    databases,
    problems,
  };
}

const sharedFields = new EntryFields();

function follow(admission: Admission, { type, term, index, data }: LogEntry): void {
  Object.assign(sharedFields, { type, term, index, dataStart: 0, dataEnd: data.length });
  admission.onEntry(sharedFields, data);
}
