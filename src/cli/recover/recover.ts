/**
 * `walnut recover`: writes the database as it was at a point of the log, as a snapshot from which a new cluster can be started. The data directory
 * stays as it is. Exit codes: 0; 1 the point cannot be recovered, or the command failed.
 */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { InvalidArgumentError, type Command } from "commander";
import { withUnfinished } from "../temporary-folders.js";
import type { Source } from "../../tools/inspect/source.js";
import type { Recovered, ReplayProgress, ReplayTarget } from "../../recovery/replay/index.js";
import { checkBackupFlags } from "../sources/sources.js";
import { entryUpTo, revisionInstead } from "../sources/entry-up-to.js";
import { addCommand, parseIndex, type NodePlatform, type OfflineContext } from "../command-line/offline-command.js";
import { maybePoint } from "../sources/point.js";
import { print } from "../print/print.js";
import { withBar } from "../print/progress.js";
import { addSourceFlags, replaySources, type SourceFlags } from "../sources/replay-sources.js";
import { restoreAdvice } from "../snapshot/restore-advice.js";
import { sourceAt } from "../sources/source.js";

const POINT_HELP =
  "the index of an entry (1234), a revision (rev:880), a time (14:02, 2026-12-21 14:02:11), or end for everything";

interface RecoverFlags extends SourceFlags {
  /** Undefined for the end of the log, and where `--before` is given instead. */
  readonly to?: { readonly target: ReplayTarget | undefined; readonly time?: number };
  readonly before?: number;
  readonly output: string;
  readonly json: boolean;
}

/** Adds `recover`. */
export function registerRecover(program: Command, { platform }: OfflineContext): void {
  const command = addSourceFlags(addCommand(program, "recover"));
  command
    .option("--to <point>", `the point to recover: ${POINT_HELP}`, parseTarget)
    .option("--before <index>", "recover the state just before the entry with this index", parseIndex)
    .requiredOption("-o, --output <file>", "path of the snapshot file to write")
    .option("--json", "print a JSON object", false)
    .action(async (dir: string, flags: RecoverFlags) => {
      if ((flags.to === undefined) === (flags.before === undefined)) {
        command.error("error: give the point to recover, with either --to or --before");
      }
      const source = await sourceAt(platform.disk, dir);
      checkBackupFlags([source], flags, { "--base": flags.base, "--wal-dir": flags.walDir });
      const output = resolve(flags.output);
      const recovered = await withUnfinished(`${output}.tmp`, () => recoverTo(platform, source, output, flags));
      if (flags.json) print(JSON.stringify({ output, ...recovered }));
      else print(...describeRecovered(flags.output, recovered));
    });
}

function parseTarget(text: string): RecoverFlags["to"] {
  if (text === "end") return { target: undefined };
  const point = maybePoint(text);
  if (point === undefined) throw new InvalidArgumentError(`It must be ${POINT_HELP}.`);
  return point.kind === "time" ? { target: undefined, time: point.first } : { target: point };
}

async function recoverTo(
  platform: NodePlatform,
  source: Source,
  output: string,
  flags: RecoverFlags,
): Promise<Recovered> {
  const time = flags.to?.time;
  const target = flags.before === undefined ? flags.to?.target : { index: flags.before - 1 };
  if (source.kind === "backup") {
    const { recoverFromUrl } = await import("./recover-backup.js");
    return recoverFromUrl(platform, source.given, flags, time === undefined ? target : { time }, output);
  }
  const { recover, ReplayError } = await import("../../recovery/replay/index.js");
  const sources = await replaySources(platform.disk, source, flags);
  const path = source.kind === "archive" ? source.folder : resolve(source.given);
  const write = (to: ReplayTarget | undefined): Promise<Recovered> =>
    withBar("Recovering", (show) => {
      const onProgress = ({ bytesDone, bytesTotal }: ReplayProgress): void => show(bytesDone, bytesTotal);
      return recover({ ...platform, sha256: () => createHash("sha256") }, { ...sources, to, output, onProgress });
    });
  const writeAt = async (ms: number): Promise<Recovered> => {
    const index = await entryUpTo(platform, path, sources.walFolder, ms);
    try {
      return await write({ index });
    } catch (error) {
      if (!(error instanceof ReplayError) || error.code !== "REPLAY_NOT_REACHED") throw error;
      const revision = await revisionInstead(platform, source, flags.walDir, index);
      if (revision === undefined) throw error;
      return write({ revision });
    }
  };
  return time === undefined ? write(target) : writeAt(time);
}

function describeRecovered(output: string, recovered: Recovered): string[] {
  const { revision, index, term, base, keysWithoutLease, logEnd, logFault } = recovered;
  const source =
    index === undefined
      ? [`The keys are from the history in ${base}. Users, roles, alarms and leases are the newest ones in that file.`]
      : logEnd !== undefined
        ? [
            `This is only ${base}: it ends at entry ${index}, and the log before that, at entry ${logEnd}.`,
            "If the cluster was restored from a backup after that file was saved, all writes since the restore are missing.",
          ]
        : [`Includes all log entries up to index ${index}${term === undefined ? "" : ` (term ${term})`}.`];
  const leases =
    keysWithoutLease === 0
      ? []
      : keysWithoutLease === 1
        ? ["1 key belongs to a lease that does not exist any more: it stays until it is deleted."]
        : [`${keysWithoutLease} keys belong to leases that do not exist any more: they stay until they are deleted.`];
  return [
    `${output}: the database at revision ${revision}`,
    ...source,
    ...(logFault === undefined ? [] : [`Later entries are left out, because ${logFault}.`]),
    ...leases,
    "",
    ...restoreAdvice(output),
  ];
}
