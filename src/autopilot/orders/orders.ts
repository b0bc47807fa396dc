/**
 * Orders: how a person decides what autopilot cannot.
 *
 * **The danger.** If every way forward may give up writes, only a person can know whether a machine
 * is gone for good, or which side to keep after a cluster's log has split into two histories. But a
 * member that waits to start serves no requests, and cannot check a token. And a decision that was
 * right a while ago may be harmful now.
 *
 * **The mechanism.** The member and the person talk through files in the data directory
 * (`order-files.ts`), so only someone who may change the member's files can decide.
 *
 * 1. The waiting member writes an _offer_: its situation, and the choices with what each loses
 *    (`choices.ts`).
 * 2. `walnut autopilot continue` or `set-aside` shows the offer, asks for confirmation, and leaves
 *    an order (`plan-order.ts`).
 * 3. At its next periodic check, the member deletes the order, and then carries it out.
 *
 * **What never happens.** No order is carried out twice. No order outlives the offer that it
 * answers: the member drops it if the cause of its wait or the end of its log has changed, or after
 * `ORDER_MINUTES_MAX` minutes. If the wait has `Wait.changedAt`, the member also drops an order
 * that was given before the backup got its latest entries.
 */
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { Journal, Wait } from "../journal.ts";
import type { Decision } from "../report.ts";
import type { AutopilotPart } from "../settings.ts";
import { commandOf } from "./choices.ts";
import { ORDER_MINUTES_MAX, type Choice, type Order } from "./order.ts";
import { takeOrders, writeOffer } from "./order-files.ts";

/**
 * The reason of a wait may count the writes of another history that still serves, and so change in
 * every round. The journal would log each change. So if only the numbers have changed, it gets the
 * new text at most once in this interval.
 */
const REFRESH_MS = 60_000;

/** Returns a text that is equal for waits that differ only in the numbers of their reasons. */
const waitIdentity = ({ reason, choices }: Wait): string =>
  `${reason.replaceAll(/\d+/g, "")} ${choices?.[0]?.state}`;

/**
 * The member's side of the exchange. One object serves the whole process, because an order often
 * takes effect only after autopilot has restarted the member.
 */
export class Orders {
  /**
   * Who has asked for a forced start: `--force-new-cluster`, or a person's `continue`. It is
   * cleared when the start is done, or has turned out to be needless or harmful.
   */
  force: "flag" | "order" | undefined;
  /**
   * Whether this process has obeyed `--force-new-cluster`. If so, autopilot does not yet report the
   * flag as forgotten in the settings.
   */
  hasForcedByFlag = false;
  readonly #platform: Platform;
  readonly #journal: Journal;
  readonly #dataDir: string;
  /**
   * The wait that the journal shows, and since when; undefined once the offer is withdrawn. It is
   * `unknown` at first, because the directory may have the files of an earlier process.
   */
  #shown: { readonly wait: Wait; readonly at: number } | "unknown" | undefined = "unknown";
  /**
   * The reason of the last round's wait. The offer is rewritten when that reason changes, because
   * the command's prompt shows its numbers.
   */
  #writtenReason: string | undefined;
  /** A person's decision between two histories, and until when this member reports it. */
  #decided: { readonly decision: Decision; readonly until: number } | undefined;
  #hasLoggedDiskFailure = false;

  constructor(platform: Platform, journal: Journal, dataDir: string) {
    this.#platform = platform;
    this.#journal = journal;
    this.#dataDir = dataDir;
  }

  /** The decision that this member currently reports to the others; see `Report.decision`. */
  get decision(): Decision | undefined {
    const isCurrent = this.#platform.clock.now() < (this.#decided?.until ?? -Infinity);
    return isCurrent ? this.#decided?.decision : undefined;
  }

  /**
   * Shows a wait in the journal and as an offer, and looks for an order. Call it in each round of
   * the wait.
   *
   * @returns The choice that a person has made, once. After `continue` in a conflict of two
   *   histories it returns undefined, because the members of the other side carry that order out.
   */
  async onWait(part: AutopilotPart, wait: Wait): Promise<Choice | undefined> {
    const { disk, clock } = this.#platform;
    const last = this.#shown;
    const isShown =
      typeof last === "object" &&
      waitIdentity(last.wait) === waitIdentity(wait) &&
      clock.now() - last.at < REFRESH_MS;

    // 1. Update the offer, and take an order if there is one.
    const chosen = await this.#unlessDiskFails(async () => {
      const hasOfferChanged = wait.choices !== undefined && wait.reason !== this.#writtenReason;
      if (!isShown || hasOfferChanged) {
        await writeOffer(disk, this.#dataDir, wait.needsPerson ? wait : undefined);
      }
      this.#writtenReason = wait.reason;
      if (!isShown) this.#shown = { wait, at: clock.now() };
      // An order may have been given while the member was stopped. Leave it in place during the
      // start, until the member reaches a wait that needs a person.
      return wait.needsPerson ? this.#takeOrder(wait) : undefined;
    });

    // 2. Record the wait. While only the numbers of an offer change, the journal keeps the old
    //    text.
    this.#journal.onWait(part, isShown && wait.choices !== undefined ? last.wait : wait);
    if (chosen === undefined) return undefined;

    // 3. Record the order. If it settles a conflict, report the decision to the other members.
    this.#journal.onAction(
      part,
      "order",
      `a person has run \`${chosen.command}\`, which ${chosen.effect}`,
    );
    await this.withdraw();
    if (wait.sides === undefined) return chosen;
    const { own, other, reportingMs } = wait.sides;
    const decision =
      chosen.kind === "continue" ? { kept: own, lost: other } : { kept: other, lost: own };
    this.#decided = { decision, until: clock.now() + reportingMs };
    return chosen.kind === "continue" ? undefined : chosen;
  }

  /** Deletes the offer, and drops any order. Call it when the member needs no decision any more. */
  async withdraw(): Promise<void> {
    if (this.#shown === undefined) return;
    await this.#unlessDiskFails(async () => {
      await writeOffer(this.#platform.disk, this.#dataDir, undefined);
      await this.#takeOrder();
      this.#shown = undefined;
    });
  }

  /**
   * Removes the orders from the directory. Returns the choice that the first order picks from this
   * wait, unless that order is out of date.
   */
  async #takeOrder({ choices = [], changedAt = 0 }: Partial<Wait> = {}): Promise<
    Choice | undefined
  > {
    const [order] = await takeOrders(this.#platform.disk, this.#dataDir);
    if (order === undefined) return undefined;
    const now = this.#platform.clock.wallNow();
    const chosen = choices.find(({ kind, state }) => kind === order.kind && state === order.state);
    if (chosen === undefined) {
      this.#dropOrder(order, "the situation has changed since the command was run");
      return undefined;
    }
    const givenAt = order.at ?? now;
    if (givenAt < changedAt && changedAt <= now) {
      this.#dropOrder(order, "the backup shows that the cluster has gone on since");
      return undefined;
    }
    if (now - givenAt > ORDER_MINUTES_MAX * 60_000) {
      this.#dropOrder(order, `it was run more than ${ORDER_MINUTES_MAX} minutes ago`);
      return undefined;
    }
    return chosen;
  }

  #dropOrder({ kind }: Order, why: string): void {
    this.#journal.onAction(
      "members",
      "drop-order",
      `\`${commandOf(kind, this.#dataDir)}\` is not carried out, because ${why}`,
    );
  }

  /**
   * Runs `work`, and returns undefined if the disk fails. The member then goes on waiting without
   * offers and orders. Only the first failure is logged.
   */
  async #unlessDiskFails<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      if (!this.#hasLoggedDiskFailure) {
        this.#platform.log.warn("autopilot cannot take commands", { error: error.detail });
      }
      this.#hasLoggedDiskFailure = true;
      return undefined;
    }
  }
}
