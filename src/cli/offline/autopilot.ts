/** `walnut autopilot continue|set-aside`: shows what a decision would lose, asks, and gives it to the member. */
import { resolve } from "node:path";
import { urlAsPathFault } from "../../base/url-as-path.js";
import type { OrderKind } from "../../autopilot/index.js";
import { maybeDataDirAround } from "../../storage/data-directory/index.js";
import { addCommand, type OfflineContext, type RegisterCommands } from "./offline-command.js";
import { note, print } from "./print.js";

const EXIT_NOT_CONFIRMED = 2;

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
};

async function runOrder(
  { platform, exit }: OfflineContext,
  kind: OrderKind,
  path: string,
  flags: OrderFlags,
): Promise<void> {
  const { AutopilotError, planOrder } = await import("../../autopilot/index.js");
  const dataDir = await maybeDataDirAround(platform.disk, resolve(path));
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
