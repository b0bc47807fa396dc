/**
 * The commands `autopilot continue` and `autopilot set-aside`. Autopilot never makes a choice that
 * may lose data, so an operator gives it such a decision as an _order_. Both commands show what the
 * order would lose, ask for confirmation, and then carry it out
 * (`autopilot/orders/plan-order.ts`).
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { urlAsPathFault } from "../../base/addresses/url-as-path.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { AutopilotError } from "../../autopilot/errors.ts";
import type { OrderKind } from "../../autopilot/orders/order.ts";
import { type PlannedOrder, planOrder } from "../../autopilot/orders/plan-order.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { locateLayout, maybeDataDirAround } from "../../storage/data-directory/locate.ts";
import { maybeDataDirNear } from "../../cli/sources/source.ts";
import { note, print } from "../../cli/print/print.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { paragraph } from "../../cli/print/wrapped-text.ts";
import { choiceLines, factParts, WAIT_WIDTH } from "./wait-text.ts";
import { withOwnerKept } from "../../cli/command/file-owner.ts";

const EXIT_NOT_CONFIRMED = 2;

interface OrderFlags {
  /** Confirms the order without a prompt. */
  readonly yes: boolean;
  readonly walDir?: string;
}

export function autopilotContinue(
  context: OwnContext,
  [path]: [string],
  flags: OrderFlags,
): Promise<number | void> {
  return runOrder(context, "continue", path, flags);
}

export function autopilotSetAside(
  context: OwnContext,
  [path]: [string],
  flags: OrderFlags,
): Promise<number | void> {
  return runOrder(context, "set-aside", path, flags);
}

/** Plans an order, and carries it out if the user confirms it. Otherwise, returns an exit code. */
async function runOrder(
  { platform }: OwnContext,
  kind: OrderKind,
  path: string,
  flags: OrderFlags,
): Promise<number | void> {
  const dataDir = await mustFindDataDir(platform.disk, path);
  const order = await planOrder(platform, kind, dataDir, flags.walDir && resolve(flags.walDir));
  const width = Math.min(WAIT_WIDTH, process.stdout.columns || Infinity);
  print(...confirmationText(order, width));

  const isConfirmed = flags.yes || (await askForConfirmation());
  if (!isConfirmed) {
    note("Nothing was changed. To go ahead, run the command again with --yes.");
    return EXIT_NOT_CONFIRMED;
  }
  // The data directory may be a mount point that belongs to root.
  const { memberDir } = layoutOf(dataDir);
  const ownedPath = existsSync(memberDir) ? memberDir : dataDir;
  const result = await withOwnerKept(dataDir, () => order.carryOut(), ownedPath);
  print(...splitSentences(`${result}.`));
}

/** Returns the data directory that `path` is, is a part of, or is near to. */
async function mustFindDataDir(disk: Disk, path: string): Promise<string> {
  const isInDataDir = (await locateLayout(disk, resolve(path))) !== undefined;
  const dataDir = isInDataDir
    ? await maybeDataDirAround(disk, resolve(path))
    : await maybeDataDirNear(disk, path, "existing");
  if (dataDir !== undefined) return dataDir;

  const advice =
    "name the --data-dir of a member that has data; `walnut doctor --endpoints` says which";
  throw new AutopilotError(
    "AUTOPILOT_NO_CHOICE",
    urlAsPathFault(path, advice) ?? `${path} has no member's data: ${advice}`,
  );
}

/**
 * Returns the lines above the prompt: what the member has found, the facts, all choices, and last
 * what this order does. An empty line follows each block.
 */
export function confirmationText(
  { brief, choices, effect }: Omit<PlannedOrder, "carryOut">,
  width: number,
): string[] {
  const blocks = [
    paragraph("", `${brief.finding}.`, width),
    ...factParts(brief, width),
    ...choices.map(({ when, loses, command }) =>
      when && loses ? choiceLines(when, loses, command, width) : [],
    ),
    paragraph("", `${effect}.`, width),
  ];
  return blocks.flatMap((lines) => (lines.length === 0 ? [] : [...lines, ""]));
}

/** Splits a text into its sentences, so that each is printed on a line of its own. */
function splitSentences(text: string): string[] {
  return text.split(/(?<=\.) (?=[A-Z`])/);
}

/** Asks the user at the terminal. Without a terminal, nothing is confirmed. */
async function askForConfirmation(): Promise<boolean> {
  if (!process.stdin.isTTY) return false;
  process.stderr.write("Go ahead? [y/N] ");
  const lines = createInterface({ input: process.stdin, terminal: false });
  const reply = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return reply.done !== true && /^y(es)?$/i.test(reply.value.trim());
}
