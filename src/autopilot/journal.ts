/**
 * The journal records what autopilot did, and what it waits for. Each action and each wait becomes
 * a line in the log, a count in the metrics, and a row for `walnut doctor --endpoints`.
 *
 * Each part of autopilot (`members`, `space`, `repair`) decides again in every round, which is its
 * periodic check, and mostly reaches the same wait. So a wait is recorded only when its reason
 * changes.
 */
import type { AutopilotAction, WaitCause } from "../server/reports/autopilot-codes.ts";
import type { Clock } from "../base/platform/clock.ts";
import type { Log } from "../base/platform/log.ts";
import type { WaitBrief } from "../server/reports/wait-brief.ts";
import type { Choice } from "./orders/order.ts";
import type { AutopilotPart } from "./settings.ts";

/** A decision not to act. */
export interface Wait {
  readonly kind: "wait";
  /** The stable code of the wait, which labels the metrics and the rows of the manual's table. */
  readonly cause: WaitCause;
  /**
   * One or two sentences, with the way out. It must not contain anything that changes at each
   * round, or a user's key.
   */
  readonly reason: string;
  /** `reason` without its `choices`. */
  readonly situation?: string | undefined;
  /** `situation` split into separate fields, for a wait that may have choices. */
  readonly brief?: WaitBrief | undefined;
  /**
   * Set if this member gets no response from the others. `names` lists those members, and `rest` is
   * the text that follows their names in `reason`.
   */
  readonly unreached?: { readonly names: string; readonly rest: string } | undefined;
  /** The backup URLs of other members that `reason` names. Only root may see them. */
  readonly backupUrls?: readonly string[] | undefined;
  /**
   * The part of `reason` that is an error of the backup's store. It may name endpoints and
   * accounts, so only root may see it.
   */
  readonly storeError?: string | undefined;
  /** Whether the wait lasts until a person acts, as far as can be known. */
  readonly needsPerson: boolean;
  /** The commands that end the wait, with the least harmful command first. */
  readonly choices?: readonly Choice[] | undefined;
  /**
   * When the backup last got entries that the member lacks, in milliseconds since 1970. An order
   * that was given before that time is obsolete. Only a member that starts without a quorum, and is
   * behind the backup, sets it.
   */
  readonly changedAt?: number;
  /**
   * Set if the cluster has split into two histories, and a person's choice on this member picks one
   * of them for all members. `own` and `other` identify the two histories (see `sideOf`), and
   * `reportingMs` is how long this member reports the decision to the others.
   */
  readonly sides?:
    | { readonly own: string; readonly other: string; readonly reportingMs: number }
    | undefined;
}

/** After a member has waited this long without serving, any wait needs a person. */
export const OVERDUE_MS = 60_000;

/** Creates a wait that ends by itself. */
export const waitFor = (cause: WaitCause, reason: string): Wait => ({
  ...waitForPerson(cause, reason),
  needsPerson: false,
});
/** Creates a wait that a person has to end. */
export const waitForPerson = (cause: WaitCause, reason: string): Wait => ({
  kind: "wait",
  cause,
  reason,
  needsPerson: true,
});

/** An action or a wait, as the journal shows it. */
export interface JournalRow {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly part: AutopilotPart;
  /** The action, or the cause of the wait. */
  readonly name: AutopilotAction | WaitCause;
  readonly reason: string;
}

export interface JournalContent {
  /** The recent actions, the newest last. */
  readonly actions: readonly JournalRow[];
  /** The current waits, at most one for each part. `at` is when the wait began. */
  readonly waits: readonly (JournalRow &
    Pick<
      Wait,
      "needsPerson" | "choices" | "situation" | "brief" | "unreached" | "backupUrls" | "storeError"
    >)[];
}

export const AUTOPILOT_METRICS = {
  walnut_autopilot_actions_total: {
    kind: "counter",
    help: "Actions of autopilot.",
    labels: ["part", "action"],
  },
  walnut_autopilot_waits_total: {
    kind: "counter",
    help: "Decisions of autopilot not to act.",
    labels: ["part", "cause"],
  },
  walnut_autopilot_needs_person: {
    kind: "gauge",
    help: "Whether a part of autopilot waits for a person: 1, or 0.",
    labels: ["part"],
  },
} as const;

/** Receives the metrics. */
export interface AutopilotMetrics {
  set(
    name: keyof typeof AUTOPILOT_METRICS,
    value: number,
    labels: Readonly<Record<string, string>>,
  ): void;
}

/** The number of recent actions that the journal keeps. */
const ACTIONS_KEPT = 50;
/**
 * The number of actions of one kind that are kept, so that frequent compactions do not push out the
 * rare actions.
 */
const ACTIONS_KEPT_PER_KIND = 20;

/** The value of a metric for one set of labels. */
interface MetricValue {
  readonly metric: keyof typeof AUTOPILOT_METRICS;
  readonly labels: Readonly<Record<string, string>>;
  value: number;
}

type ActionListener = (action: AutopilotAction, reason: string) => void;

/** The actions and waits of all runs of one process. */
export class Journal {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #actions: JournalRow[] = [];
  readonly #waits = new Map<AutopilotPart, JournalContent["waits"][number]>();
  /** The values are kept here, because the member's metrics are reset when it is started again. */
  readonly #metricValues = new Map<string, MetricValue>();
  readonly #listener: ActionListener | undefined;

  constructor(
    { clock, log }: { readonly clock: Clock; readonly log: Log },
    listener?: ActionListener,
  ) {
    this.#listener = listener;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Records an action, and ends the part's wait. Call it before the action, so that the log has the
   * reason even if the process dies during the action.
   */
  onAction(part: AutopilotPart, action: AutopilotAction, reason: string): void {
    this.onWait(part, undefined);
    this.#actions.push({ at: this.#clock.wallNow(), part, name: action, reason });
    const sameKindActions = this.#actions.filter(({ name }) => name === action);
    if (sameKindActions.length > ACTIONS_KEPT_PER_KIND) {
      this.#actions.splice(this.#actions.indexOf(sameKindActions[0]!), 1);
    }
    if (this.#actions.length > ACTIONS_KEPT) this.#actions.shift();
    this.#metricValue("walnut_autopilot_actions_total", { part, action }).value++;
    this.#log.info("autopilot acts", { part, action, reason });
    this.#listener?.(action, reason);
  }

  /**
   * Records a wait if its reason differs from that of the part's last wait.
   *
   * @param wait Undefined if the part waits for nothing.
   */
  onWait(part: AutopilotPart, wait: Wait | undefined): void {
    const last = this.#waits.get(part);
    if (last?.reason !== wait?.reason) {
      if (wait === undefined) this.#waits.delete(part);
      else this.#beginWait(part, wait);
      this.#metricValue("walnut_autopilot_needs_person", { part }).value = 0;
    }
    if (wait?.needsPerson === true) this.askPerson(part);
  }

  /** Records a new wait. If it needs a person, `askPerson` then marks and logs it. */
  #beginWait(part: AutopilotPart, wait: Wait): void {
    const { cause, reason, needsPerson } = wait;
    const { choices, situation, brief, unreached, backupUrls, storeError } = wait;

    const details = {
      ...(choices && { choices }),
      ...(situation !== undefined && { situation }),
      ...(brief && { brief }),
      ...(unreached && { unreached }),
      ...(backupUrls && { backupUrls }),
      ...(storeError && { storeError }),
    };
    this.#waits.set(part, {
      at: this.#clock.wallNow(),
      part,
      name: cause,
      reason,
      needsPerson: false,
      ...details,
    });
    this.#metricValue("walnut_autopilot_waits_total", { part, cause }).value++;
    if (!needsPerson) this.#log.info("autopilot waits", { part, cause, reason });
  }

  /** Marks the current wait of a part as needing a person, and logs it as a warning, once. */
  askPerson(part: AutopilotPart): void {
    const row = this.#waits.get(part);
    if (row?.needsPerson !== false) return;
    this.#waits.set(part, { ...row, needsPerson: true });
    this.#metricValue("walnut_autopilot_needs_person", { part }).value = 1;
    this.#log.warn("autopilot waits", { part, cause: row.name, reason: row.reason });
  }

  content(): JournalContent {
    return { actions: [...this.#actions], waits: [...this.#waits.values()] };
  }

  /** Copies the values into the member's metrics. Call it before each scrape. */
  writeTo(metrics: AutopilotMetrics): void {
    for (const { metric, labels, value } of this.#metricValues.values()) {
      metrics.set(metric, value, labels);
    }
  }

  #metricValue(metric: MetricValue["metric"], labels: MetricValue["labels"]): MetricValue {
    const key = `${metric} ${Object.values(labels).join(" ")}`;
    return this.#metricValues.getOrInsert(key, { metric, labels, value: 0 });
  }
}
