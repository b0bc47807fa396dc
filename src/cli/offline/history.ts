/** `walnut history`: every version of one key that a data directory still knows, and who made it. Changes nothing in the directory. */
import { resolve } from "node:path";
import type { Command } from "commander";
import { utf8FromText } from "../../base/text.js";
import { fileTimes } from "../../platform/node/file-times.js";
import { readerOfValues } from "./kubernetes-objects.js";
import { LOCAL_TIME } from "./local-time.js";
import { dbSource, findLogSource, WAL_DIR_HELP } from "./log-source.js";
import { addCommand, type NodePlatform, type OfflineContext } from "./offline-command.js";
import { note, writeSlowly } from "./print.js";
import { withScratch } from "./scratch.js";

const EXIT_FAILED = 1;

interface HistoryFlags {
  readonly walDir?: string;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** Adds `history`. */
export function registerHistory(program: Command, { platform, exit }: OfflineContext): void {
  addCommand(program, "history")
    .argument("<dir>", "a data directory, the directory of the log, an archive, or a snapshot file")
    .argument("<key>", "the key")
    .option("--wal-dir <dir>", WAL_DIR_HELP)
    .option("--json", "print a JSON object for each version", false)
    .option("--show-secrets", "print the values of Kubernetes Secrets, which are masked by default", false)
    .action(async (dir: string, key: string, flags: HistoryFlags) => {
      exit(await history(platform, resolve(dir), key, flags));
    });
}

async function history(platform: NodePlatform, dir: string, key: string, flags: HistoryFlags): Promise<number> {
  const { historyLines, readKeyHistory, readStoredHistory } = await import("../../history/index.js");
  const d = { ...platform, timesOf: fileTimes };
  const isFile = (await d.disk.stat(dir))?.kind === "file";
  const found = isFile
    ? await readStoredHistory(d, dbSource(d.disk, dir), utf8FromText(key))
    : await withScratch("Reading", async (options) =>
        readKeyHistory(d, await findLogSource(d.disk, dir, flags.walDir), utf8FromText(key), options),
      );
  if ("why" in found) {
    note(found.why);
    return EXIT_FAILED;
  }
  const { versions, notes } = found;
  const objects = await readerOfValues(
    versions.map(({ value }) => value),
    flags.showSecrets,
  );
  for (const line of historyLines(versions, LOCAL_TIME, { ...flags, key: utf8FromText(key), objects }))
    await writeSlowly(`${line}\n`);
  const where = isFile ? `not in ${dir}` : "neither in the log nor in db";
  if (versions.length === 0) note(`${JSON.stringify(key)} is ${where}`);
  for (const text of notes) note(text);
  return 0;
}
