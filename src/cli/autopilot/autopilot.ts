/** `walnut autopilot`. `continue` and `set-aside` show what a decision would lose, ask, and give it to the member. */
import { resolve } from "node:path";
import { InvalidArgumentError } from "commander";
import { maybeDataDirNear } from "../sources/source.js";
import { isBackupUrl, urlAsPathFault } from "../../base/url-as-path.js";
import type { OrderKind } from "../../autopilot/index.js";
import { maybeDataDirAround, locate } from "../../storage/data-directory/index.js";
import { addCommand, type OfflineContext, type RegisterCommands } from "../command-line/offline-command.js";
import { rejectUrl } from "../command-line/path-flags.js";
import { note, print } from "../print/print.js";
import { addSourceFlags, type SourceFlags } from "../snapshot/restore-flags.js";

const EXIT_NOT_CONFIRMED = 2;
/** New pods can take this long to find each other in DNS. */
const RESTORE_WAIT_SECONDS = 60;

interface OrderFlags {
  readonly yes: boolean;
  readonly walDir?: string;
}

export const registerAutopilot: RegisterCommands = (program, context) => {
  const group = addCommand(program, "autopilot");
  for (const kind of ["continue", "set-aside"] as const) {
    addCommand(group, kind)
      .argument("<dir>", "the member's --data-dir; the member may be waiting or stopped")
      .option("--wal-dir <dir>", "the member's --wal-dir, if it has one and is stopped")
      .option("-y, --yes", "do not ask for confirmation", false)
      .action((path: string, flags: OrderFlags) => runOrder(context, kind, path, flags));
  }
  const restore = addCommand(group, "restore")
    .argument("<dir>", "the --data-dir of the first member of the list, which runs and is empty")
    .argument("<source>", "a snapshot, - for one on standard input, or the URL of a backup")
    .option(
      "--wait <seconds>",
      "how long to wait for all members to confirm that they have no data",
      parseSeconds,
      RESTORE_WAIT_SECONDS,
    );
  addSourceFlags(restore).action(async (path: string, source: string, flags: SourceFlags & { wait: number }) => {
    rejectUrl(restore, "<dir>", path);
    if (!isBackupUrl(source) && (flags.to ?? flags.timeline) !== undefined)
      restore.error("error: --to and --timeline need the URL of a backup: for a file, use `walnut recover --to` first");
    const { restoreIntoMember } = await import("./restore.js");
    await restoreIntoMember(context.platform, resolve(path), source, flags);
  });
};

function parseSeconds(text: string): number {
  if (!/^\d{1,6}$/.test(text)) throw new InvalidArgumentError("It must be a whole number of seconds.");
  return Number(text);
}

async function runOrder(
  { platform, exit }: OfflineContext,
  kind: OrderKind,
  path: string,
  flags: OrderFlags,
): Promise<void> {
  const { AutopilotError, planOrder } = await import("../../autopilot/index.js");
  const { disk } = platform;
  const isPart = (await locate(disk, resolve(path))) !== undefined;
  const dataDir = await (isPart ? maybeDataDirAround(disk, resolve(path)) : maybeDataDirNear(disk, path, "existing"));
  if (dataDir === undefined) {
    const advice = "name the --data-dir of a member that has data; `walnut doctor --endpoints` says which";
    throw new AutopilotError(
      "AUTOPILOT_NO_CHOICE",
      urlAsPathFault(path, advice) ?? `${path} has no member's data: ${advice}`,
    );
  }
  const order = await planOrder(platform, kind, dataDir, flags.walDir && resolve(flags.walDir));
  print(...linesOf(order.situation), "", ...linesOf(order.effect), "");
  if (flags.yes || (await isConfirmed())) return print(...linesOf(await order.carryOut()));
  note("Nothing was changed. To go ahead, run the command again with --yes.");
  exit(EXIT_NOT_CONFIRMED);
}

const linesOf = (sentences: string): string[] => `${sentences}.`.split(/(?<=\.) (?=[A-Z`])/);

async function isConfirmed(): Promise<boolean> {
  if (!process.stdin.isTTY) return false;
  const { createInterface } = await import("node:readline");
  process.stderr.write("Go ahead? [y/N] ");
  const lines = createInterface({ input: process.stdin, terminal: false });
  const answer = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return answer.done !== true && /^y(es)?$/i.test(answer.value.trim());
}
