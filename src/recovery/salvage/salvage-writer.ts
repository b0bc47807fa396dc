/**
 * Writes the results of salvaging a damaged `db`, once `plan.ts` has worked them out: the new
 * database, and the list of the affected keys.
 *
 * The database is made in one of three ways. It is built from the plan. Or it is built from the
 * plan, and then further entries of the log are applied. Or the plan is not used, and the log is
 * applied to a base, which is an intact database that the user has named, such as a backup.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import type { DiskFile } from "../../base/platform/disk.ts";
import { parentPath } from "../../base/platform/paths.ts";
import { publishFile } from "../../base/platform/publish.ts";
import { buildFile, type SortedKeyValues } from "../../storage/bolt/salvage/build-file.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { mainOf } from "../../storage/mvcc/revisions/revision.ts";
import { replay, type ReplayDependencies } from "../replay/replay.ts";
import { SalvageError } from "./errors.ts";
import type { State } from "./file/state.ts";
import type { SalvageLog } from "./log/requests.ts";
import type { Pace } from "./pace.ts";
import type { Plan, Purpose } from "./plan.ts";
import { keyLossJson } from "./report-text.ts";
import type { KeyLoss, SalvageReport } from "./report.ts";

const TEMPORARY_SUFFIX = ".tmp";
const KEY_LIST_SUFFIX = ".lost.jsonl";
/** The size of the buffer through which the list of keys is written. */
const KEY_LIST_BUFFER_BYTES = 256 * 1024;

export interface SalvageWriterInput {
  readonly plan: Plan;
  /** The final report. Its `base` and `index` say how the database is made. */
  readonly report: SalvageReport;
  /** The state of the damaged file that the plan builds on. */
  readonly state: State;
  readonly log: SalvageLog | undefined;
  readonly pace: Pace;
}

/** Implements the three methods of `Salvage`, which describes them. */
export class SalvageWriter {
  readonly #dependencies: ReplayDependencies;
  readonly #input: SalvageWriterInput;

  constructor(dependencies: ReplayDependencies, input: SalvageWriterInput) {
    this.#dependencies = dependencies;
    this.#input = input;
  }

  async writeDatabase(path: string): Promise<void> {
    const { disk } = this.#dependencies;
    const { report, state } = this.#input;
    const needsReplay = report.base !== null || report.index !== state.appliedIndex;
    if (!needsReplay) return this.#publishPlan(path);

    const plannedPath = `${path}${TEMPORARY_SUFFIX}.base`;
    const replayedPath = path + TEMPORARY_SUFFIX;
    try {
      if (report.base === null) await this.#publishPlan(plannedPath);
      await this.#replayLog(report.base ?? plannedPath, replayedPath);
      await disk.rename(replayedPath, path);
      await disk.syncFolder(parentPath(path));
    } finally {
      for (const temporaryPath of [plannedPath, replayedPath]) {
        // The error is ignored because the file often does not exist.
        await disk.removeFile(temporaryPath).catch(() => undefined);
      }
    }
  }

  writeForReading(file: DiskFile): Promise<void> {
    return this.#buildFromPlan(file, "reading");
  }

  async writeKeyList(pathPrefix: string): Promise<string | null> {
    const { disk } = this.#dependencies;
    const { report, plan } = this.#input;
    if (report.loss === null || report.loss.keys.length === 0) return null;

    // Keep the lists of earlier salvages.
    let path = pathPrefix + KEY_LIST_SUFFIX;
    for (let number = 2; (await disk.stat(path)) !== undefined; number++) {
      path = `${pathPrefix}.${number}${KEY_LIST_SUFFIX}`;
    }
    await publishFile(disk, path + TEMPORARY_SUFFIX, path, (file) =>
      writeJsonLines(file, plan.keyLosses()),
    );
    return path;
  }

  /** Writes the planned database so that it appears under `path` complete and durable. */
  #publishPlan(path: string): Promise<void> {
    return publishFile(this.#dependencies.disk, path + TEMPORARY_SUFFIX, path, (file) =>
      this.#buildFromPlan(file, "serving"),
    );
  }

  #buildFromPlan(file: DiskFile, purpose: Purpose): Promise<void> {
    const { plan, state } = this.#input;
    const buckets = plan.buckets(purpose);
    buckets.set(BUCKETS.key, this.#withProgress(buckets.get(BUCKETS.key)!));
    return buildFile(file, state.file.pageSize, buckets);
  }

  /** Passes the rows of the bucket `key` on, and reports how far they have been written. */
  *#withProgress(rows: SortedKeyValues): SortedKeyValues {
    const { pace } = this.#input;
    const { revision } = this.#input.state;
    for (const row of rows) {
      if (pace.isDue()) pace.report("write", Math.min(mainOf(row[0]), revision), revision);
      yield row;
    }
  }

  /**
   * Writes a database at `targetPath` by applying the log to `basePath`, up to the report's index.
   *
   * @throws SalvageError `SALVAGE_SOURCE` if the result lacks entries or revisions
   */
  async #replayLog(basePath: string, targetPath: string): Promise<void> {
    const { report, state, log, pace } = this.#input;
    const replayed = await replay(this.#dependencies, {
      walDir: log!.walDir,
      base: basePath,
      database: targetPath,
      to: { index: report.index },
      // The damaged file, a snapshot record or the caller has shown these entries to be committed.
      committedTo: Infinity,
      onProgress: ({ bytesDone, bytesTotal }) => pace.report("replay", bytesDone, bytesTotal),
    });

    // `findBase` cannot recognize every backup from before a restore. A replay on such a backup
    // skips writes, and so ends below the revision of the damaged file.
    const hasSkippedWrites = basePath === report.base && replayed.revision < state.revision;
    if (replayed.reached && !hasSkippedWrites) return;

    const shortfall = replayed.reached
      ? `revision ${replayed.revision}, not to ${state.revision}`
      : `entry ${replayed.index}, not to ${report.index}`;
    throw new SalvageError(
      "SALVAGE_SOURCE",
      `the log continues ${basePath} only to ${shortfall}: salvage without this source`,
    );
  }
}

/** Writes a line of JSON for each key. It reuses one buffer, because Node frees large buffers late. */
async function writeJsonLines(file: DiskFile, losses: Iterable<KeyLoss>): Promise<void> {
  let buffer = new Uint8Array(KEY_LIST_BUFFER_BYTES);
  let bufferedBytes = 0;
  let fileOffset = 0;
  for (const loss of losses) {
    const line = utf8FromText(`${JSON.stringify(keyLossJson(loss))}\n`);
    if (bufferedBytes + line.length > buffer.length) {
      await file.write([buffer.subarray(0, bufferedBytes)], fileOffset);
      fileOffset += bufferedBytes;
      bufferedBytes = 0;
      if (line.length > buffer.length) buffer = new Uint8Array(line.length);
    }
    buffer.set(line, bufferedBytes);
    bufferedBytes += line.length;
  }
  await file.write([buffer.subarray(0, bufferedBytes)], fileOffset);
}
