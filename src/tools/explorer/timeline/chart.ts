/**
 * Chooses the axis of the chart on the Timeline of `walnut open`, and adds up the changes in each
 * of its bars. A change is one request with its effect on the keys (`read/change.ts`).
 */
import { escapeLine } from "../../../base/display/control-characters.ts";
import { durationInWords } from "../../../base/display/durations.ts";
import type { Wording } from "../dependencies.ts";
import { nameOf } from "../name.ts";
import { zonedBounds, zoneName } from "../zoned-time.ts";
import { type Axis, numberAxis, timeAxis, timeLabel } from "./axis.ts";
import type { SortedColumn } from "./read/change-page.ts";
import type { MassDeletion } from "./read/deletions/deletion.ts";
import type { Reading } from "./read/reading.ts";
import { isArgument, prefixArgument } from "./undo-view.ts";
import type { ActivityView, BarView, DeletionView, Filter } from "./views.ts";

/**
 * An axis can show times only if it is this many times as long as the uncertainty of a time. For
 * many requests, only a lower and an upper bound are known. The uncertainty is the 90th percentile
 * of the distance between these bounds.
 */
const UNCERTAINTIES_PER_AXIS_MIN = 8;

type AxisKind = ActivityView["axis"];

/** The column of the table that places a change on each kind of axis. */
const AXIS_COLUMNS: Readonly<Record<AxisKind, SortedColumn>> = {
  time: "axisTime",
  revision: "revision",
  entry: "index",
};

/** The positions `[start, end)` of the table of changes. */
interface PositionRange {
  readonly start: number;
  readonly end: number;
}

export class Chart {
  /** Whether the times are exact enough, and far enough apart, for an axis. */
  readonly hasTimes: boolean;
  readonly axisKind: AxisKind;
  readonly axis: Axis;

  readonly #wording: Wording;
  readonly #reading: Reading;
  readonly #shown: PositionRange;

  /** @param shown the changes to show. There must be at least one. */
  constructor(wording: Wording, reading: Reading, shown: PositionRange, prefersTimeAxis: boolean) {
    this.#wording = wording;
    this.#reading = reading;
    this.#shown = shown;

    const { table, log } = reading;
    const first = table.get(shown.start);
    const last = table.get(shown.end - 1);
    const uncertaintyMs = Math.max(1, log?.timeAccuracy.widthOf(0.9) ?? Infinity);
    const isLongEnough =
      last.axisTime - first.axisTime >= UNCERTAINTIES_PER_AXIS_MIN * uncertaintyMs;
    // `after` is the lower bound of a change's time. It is 0 if there is no such bound, and NaN
    // without a log.
    this.hasTimes = first.after > 0 && isLongEnough;

    if (this.hasTimes && prefersTimeAxis) {
      // A bar is at least half as wide as the median distance between the bounds of a time.
      const barMsMin = log!.timeAccuracy.widthOf(0.5) / 2;
      this.axisKind = "time";
      this.axis = timeAxis(first.axisTime, last.axisTime, barMsMin, wording.time);
    } else if (log?.hasAllRevisions ?? true) {
      this.axisKind = "revision";
      this.axis = numberAxis(first.revision, last.revision);
    } else {
      // Some changes have no revision, but every change has the index of its entry.
      this.axisKind = "entry";
      this.axis = numberAxis(first.index, last.index);
    }
  }

  /** What an axis without times counts, in the plural. */
  get axisUnits(): string {
    return this.axisKind === "entry" ? "entries of the log" : "revisions";
  }

  /** Says what one bar stands for, such as `Keys per 10 revisions`. */
  caption(): string {
    const { start, step } = this.axis;
    const subject = this.#reading.awaitsOutcomes ? "Keys or requests" : "Keys";
    if (this.axisKind === "time") {
      const duration = durationInWords(step).replace(/^1 /, "");
      return `${subject} per ${duration}, ${zoneName(start, this.#wording.time)}`;
    }
    if (step === 1) return `${subject} per ${this.axisKind}`;
    return `${subject} per ${step.toLocaleString("en")} ${this.axisUnits}`;
  }

  bars(): BarView[] {
    const { table } = this.#reading;
    const { axis } = this;
    const column = AXIS_COLUMNS[this.axisKind];

    // Each bar has the changes at the positions `[start, end)`.
    const bars: BarView[] = [];
    let start = this.#shown.start;
    for (let bar = 0; bar < axis.bars; bar++) {
      const lowValue = axis.start + bar * axis.step;
      const end = Math.min(this.#shown.end, table.countBelow(column, lowValue + axis.step));
      const hasChanges = start < end;
      bars.push({
        label: this.#barLabel(lowValue),
        range: hasChanges ? { from: table.get(start).index, to: table.get(end - 1).index } : null,
        ...table.sum(start, end),
      });
      start = Math.max(start, end);
    }
    return bars;
  }

  /** Returns the mass deletions that overlap the chart, the oldest first. */
  deletions(): DeletionView[] {
    const { table, deletions } = this.#reading;
    const firstIndex = table.get(this.#shown.start).index;
    const lastIndex = table.get(this.#shown.end - 1).index;
    return deletions
      .filter(({ from, to }) => to >= firstIndex && from <= lastIndex)
      .sort((a, b) => a.from - b.from)
      .map((deletion) => this.#deletionView(deletion));
  }

  /** @param lowValue the time, revision or index at which the bar begins */
  #barLabel(lowValue: number): string {
    const { step } = this.axis;
    if (this.axisKind === "time") return timeLabel(lowValue, step, this.#wording.time);
    if (step === 1) return `${this.axisKind} ${lowValue}`;
    const units = this.axisKind === "entry" ? "entries" : "revisions";
    return `${units} ${lowValue} to ${lowValue + step - 1}`;
  }

  #deletionView(deletion: MassDeletion): DeletionView {
    const { from, to, keys, accuracy, prefix, namespace, user, isLeaseEnd } = deletion;
    const { table, log } = this.#reading;
    const firstChange = table.get(table.countBelow("index", from));
    const prefixText = prefix.length === 0 ? "with any prefix" : nameOf(this.#wording, prefix).text;
    return {
      range: { from, to },
      filter: filterOf(deletion),
      keys,
      accuracy,
      what: namespace === undefined ? prefixText : `namespace ${namespace}`,
      user: escapeLine(user),
      isLeaseEnd,
      when: log === undefined ? `revision ${from}` : zonedBounds(firstChange, this.#wording.time),
    };
  }
}

/**
 * Returns the filter that selects a mass deletion within its range. Other clients may have written
 * between its requests. A deletion by a single request needs no filter.
 */
function filterOf({ from, to, namespace, prefix, user }: MassDeletion): Filter {
  if (namespace !== undefined) return { namespace };
  if (from === to) return {};

  // `deletion` alone would do, but the other fields spare the command most of its exceptions.
  const prefixText = prefixArgument(prefix);
  return {
    deletion: from,
    onlyDeletes: true,
    ...(isArgument(prefixText) ? { prefix: prefixText } : {}),
    ...(isArgument(user) ? { user } : {}),
  };
}
