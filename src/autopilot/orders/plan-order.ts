/**
 * Implements `walnut autopilot continue` and `set-aside`, with which a person makes a decision that
 * autopilot must not make. Such an order usually picks one of the choices that a waiting member
 * offers (`orders.ts`).
 *
 * A command first gets a plan, which says what the order would do and lose, and carries it out only
 * after the person has confirmed it.
 *
 * | The member                  | The command                                           |
 * | --------------------------- | ----------------------------------------------------- |
 * | has offered this choice     | leaves the order, and waits up to 10 s for the member |
 * | runs, and does not offer it | fails                                                 |
 * | is stopped (`set-aside`)    | moves the files aside itself                          |
 * | is stopped (`continue`)     | leaves an order for a forced start                    |
 */
import type { Disk } from "../../base/platform/disk.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { WaitBrief } from "../../server/reports/wait-brief.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { maybeLackOfSpace } from "../../storage/data-directory/revision-bumps.ts";
import { AutopilotError } from "../errors.ts";
import { noteGivenUp } from "../history/given-up.ts";
import type { MemberHistory } from "../report.ts";
import { historyOfFiles, UNKNOWN_ID } from "../history/own-history.ts";
import { ownSide } from "../history/sides.ts";
import { NO_QUORUM } from "../members/decide-quorum.ts";
import { listDirectoriesAside, nextSuffix, setAside } from "../set-aside.ts";
import { forceChoice, isLossless, offer, setAsideChoice } from "./choices.ts";
import { ORDER_MINUTES_MAX, type Choice, type OrderKind } from "./order.ts";
import { giveOrder, listOrders, maybeReadOffer, writeOffer } from "./order-files.ts";

type Dependencies = Pick<Platform, "disk" | "clock">;

/**
 * How long the command waits for the member to take its order. A waiting member looks for an order
 * every two election timeouts, and may wait for the backup storage in between.
 */
const TAKEN_WITHIN_MS = 10_000;
const POLL_MS = 100;

/** An order that a person has not confirmed yet. Its texts are sentences without the last full stop. */
export interface PlannedOrder {
  /** The situation of the member. */
  readonly brief: WaitBrief;
  /** All choices of the member's offer; empty if the order answers no offer. */
  readonly choices: readonly Choice[];
  /** What the order does, and what it loses. */
  readonly effect: string;
  /**
   * Carries the order out, and returns a text that says what has happened and what to do next.
   *
   * @throws DiskError, AutopilotError
   */
  carryOut(): Promise<string>;
}

const ORDER_SAVED_TEXT =
  `The order is saved in the data directory. If the member is stopped, start it within ${ORDER_MINUTES_MAX} minutes, with --autopilot. It ` +
  "carries the order out once, unless the situation has changed by then. If you go on with the other members instead, cancel the order: delete " +
  "the file autopilot-order.* in that directory";

/**
 * Finds out what an order would do to the member of a data directory. It changes nothing.
 *
 * @param dataDir A data directory that contains the directory `member`.
 * @throws AutopilotError `AUTOPILOT_NO_CHOICE`
 * @throws DiskError
 */
export async function planOrder(
  dependencies: Dependencies,
  kind: OrderKind,
  dataDir: string,
  walDir?: string,
): Promise<PlannedOrder> {
  const { disk, clock } = dependencies;
  const layout = layoutOf(dataDir, walDir);
  const offered = await maybeReadOffer(disk, dataDir);

  // If the member has offered this choice, the order answers that offer.
  const choice = offered?.choices?.find((each) => each.kind === kind);
  if (choice !== undefined) {
    if (kind === "continue" && choice.state.startsWith(NO_QUORUM)) {
      await mustHaveFreeSpace(disk, layout);
    }
    const brief = offered!.brief ?? { finding: offered!.situation ?? offered!.reason, sides: [] };
    return {
      brief: { ...brief, finding: `The member waits: ${brief.finding}` },
      choices: offered!.choices!,
      effect: `This command ${choice.effect}`,
      carryOut: () => giveOfferedOrder(dependencies, dataDir, choice),
    };
  }

  // Otherwise the member must be stopped, and the command builds the choice itself, from the
  // member's files.
  await mustBeStopped(disk, layout, kind, offered?.reason);
  const own = await historyOfFiles(dependencies, { dataDir, walDir });
  const lastWaitText =
    offered === undefined
      ? ""
      : `. It last waited because ${offered.brief?.finding ?? offered.reason}`;
  const brief = {
    finding: `The member does not run${lastWaitText}`,
    sides: [ownSide(own)],
    advice: offered?.brief?.advice,
    cure: offered?.brief?.cure,
  };
  const proposal =
    kind === "set-aside"
      ? setAsideChoice({
          condition: "If the others or the backup have the data to keep",
          member: "may-restore",
          others: "the others",
        })
      : forceChoice(
          own,
          "any newer entries of this member's history from the backup, if the member has --backup-url",
        );
  const order = offer({ dataDir, own }, NO_QUORUM, brief, [proposal]).choices![0]!;
  const shown = { brief, choices: [], effect: `This command ${order.effect}` };
  if (kind === "set-aside") {
    return { ...shown, carryOut: () => moveAside(dependencies, layout, own) };
  }

  // A forced start needs a log, and space for the revision bump.
  if (own.memberId === UNKNOWN_ID) {
    rejectOrder(
      `there is no readable log in ${layout.walDir}. Add --wal-dir if the member has that flag; otherwise run \`walnut doctor\` on the directory`,
    );
  }
  await mustHaveFreeSpace(disk, layout);
  return {
    ...shown,
    carryOut: () =>
      giveOrder(disk, dataDir, { ...order, at: Math.floor(clock.wallNow()) }).then(
        () => ORDER_SAVED_TEXT,
      ),
  };
}

function rejectOrder(detail: string): never {
  throw new AutopilotError("AUTOPILOT_NO_CHOICE", detail);
}

/**
 * Throws unless the disk has space for the revision bump of a forced start. The member checks that
 * too, but could say so only in its log.
 */
async function mustHaveFreeSpace(disk: Disk, layout: Layout): Promise<void> {
  const lack = await maybeLackOfSpace(disk, layout);
  if (lack !== undefined) rejectOrder(`nothing was done, because ${lack}`);
}

/**
 * Throws if the member runs, which its lock on `db` shows.
 *
 * @param waitsFor The reason of the member's offer, if it has made one.
 */
async function mustBeStopped(
  disk: Disk,
  { dbPath }: Layout,
  kind: OrderKind,
  waitsFor?: string,
): Promise<void> {
  if ((await disk.stat(dbPath)) === undefined) return;
  const file = await disk.open(dbPath, "read");
  const isFree = file.tryLock("database-shared");
  await file.close();
  if (isFree) return;
  if (waitsFor !== undefined) {
    rejectOrder(`the member does not offer this choice. It waits because ${waitsFor}`);
  }
  rejectOrder(
    kind === "set-aside"
      ? "the member runs, and does not wait for a decision. To give up its data anyway, stop it first"
      : "the member runs, and does not wait for a decision. A member waits for one only with --autopilot, after some seconds without a leader. " +
          "`walnut doctor --endpoints` shows the state of the cluster, and the steps for members without autopilot",
  );
}

/** Gives the order for a choice that the member still offers, and waits for the member to take it. */
async function giveOfferedOrder(
  { disk, clock }: Dependencies,
  dataDir: string,
  choice: Choice,
): Promise<string> {
  const offered = await maybeReadOffer(disk, dataDir);

  // The number of lost writes may have grown while the person was reading the offer, and the
  // confirmation still holds then. But if the person has confirmed a choice that lost nothing, and
  // it now loses writes, the person must look again.
  const isSame = (now: Choice): boolean =>
    now.kind === choice.kind &&
    now.state === choice.state &&
    (isLossless(now) || !isLossless(choice));
  if (offered?.choices?.some(isSame) !== true) {
    rejectOrder(
      "the situation of the member has changed meanwhile, so nothing was done. Run the command again to see it",
    );
  }
  await giveOrder(disk, dataDir, { ...choice, at: Math.floor(clock.wallNow()) });

  const deadline = clock.now() + TAKEN_WITHIN_MS;
  while (clock.now() < deadline) {
    await new Promise<void>((resolve) => void clock.after(POLL_MS, resolve, "process"));
    if ((await listOrders(disk, dataDir)).length === 0) {
      return "The member has taken the order. In a few seconds, its log and `walnut doctor --endpoints` show the result";
    }
  }
  return ORDER_SAVED_TEXT;
}

/**
 * Moves the files of a stopped member aside. The member may have been started while the person was
 * reading, so that is checked again.
 */
async function moveAside(
  { disk, clock }: Dependencies,
  layout: Layout,
  own: MemberHistory,
): Promise<string> {
  await mustBeStopped(disk, layout, "set-aside");
  const suffix = nextSuffix("kept", clock.wallNow(), await listDirectoriesAside(disk, layout));
  await writeOffer(disk, layout.dataDir, undefined);
  await setAside(disk, layout, suffix);
  await noteGivenUp(disk, layout, suffix, own);
  return `The files are now in ${layout.memberDir}${suffix}. Start the member as always, with --autopilot`;
}
