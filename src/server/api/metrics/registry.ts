/**
 * Holds metrics in memory. The terms are Prometheus': a _family_ is a metric with its name, and it
 * has one _series_ for each combination of label values.
 *
 * Walnut has its own registry so that counting is cheap. Code that counts every request looks up
 * its series once, keeps it, and from then on only increments a number.
 *
 * Everything is ordered as Prometheus' Go client orders it: families by name, series by their label
 * values, and labels by name.
 */

export type MetricKind = "counter" | "gauge" | "histogram";
/** The values of labels, by their names. */
export type Labels = Readonly<Record<string, string>>;

export interface FamilySettings {
  readonly name: string;
  readonly kind: MetricKind;
  readonly help: string;
  /** The names of the labels. */
  readonly labels?: readonly string[];
  /** The upper bounds of a histogram's buckets, in ascending order. */
  readonly buckets?: readonly number[];
}

/** The value of one series of a counter or gauge. */
export class Sample {
  value = 0;

  add(by: number): void {
    this.value += by;
  }
}

/** The values of one series of a histogram. */
export class Distribution {
  readonly #bounds: readonly number[];
  /**
   * The number of observations in each bucket. These counts are not cumulative. The last element
   * counts the observations above the highest bound.
   */
  readonly counts: number[];
  /** The sum and the number of all observations. */
  sum = 0;
  count = 0;

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.counts = Array.from({ length: bounds.length + 1 }, () => 0);
  }

  /** Records that a value was observed, once or several times. */
  observe(value: number, times = 1): void {
    const bounds = this.#bounds;
    let bucket = 0;
    while (bucket < bounds.length && value > bounds[bucket]!) bucket++;
    this.counts[bucket]! += times;
    this.sum += value * times;
    this.count += times;
  }
}

export interface Series<Data> {
  /** The numbers of the series, as a `Sample` or a `Distribution`. */
  readonly data: Data;
  /** The values of the labels, in the order of the family's `labelNames`. */
  readonly labelValues: readonly string[];
}

/**
 * All series of one metric. A family without labels has exactly one series from the start. In a
 * family with labels, each series is created when it is first used.
 */
export class Family<Data extends Sample | Distribution = Sample | Distribution> {
  readonly name: string;
  readonly kind: MetricKind;
  readonly help: string;
  /** Sorted by name. */
  readonly labelNames: readonly string[];
  /** The upper bounds of a histogram's buckets. It is empty for a counter or gauge. */
  readonly bounds: readonly number[];

  readonly #createData: () => Data;
  /** All series, by the JSON of their label values. */
  readonly #seriesByValues = new Map<string, Series<Data>>();
  /** A cache that saves building that JSON, for callers that pass the same object each time. */
  readonly #dataByLabels = new WeakMap<Labels, Data>();
  /** The cached value of `series`. */
  #sortedSeries: readonly Series<Data>[] | undefined;

  /** @param createData creates the numbers of a new series */
  constructor(settings: FamilySettings, createData: () => Data) {
    this.name = settings.name;
    this.kind = settings.kind;
    this.help = settings.help;
    this.labelNames = (settings.labels ?? []).toSorted(compareTexts);
    this.bounds = settings.buckets ?? [];
    this.#createData = createData;
    if (this.labelNames.length === 0) this.with({});
  }

  /**
   * Returns the numbers of the series with these labels, and creates the series if it is new. A
   * missing label has the empty value. The object `labels` must not be changed afterwards.
   */
  with(labels: Labels): Data {
    const cached = this.#dataByLabels.get(labels);
    if (cached !== undefined) return cached;

    const labelValues = this.labelNames.map((name) => labels[name] ?? "");
    const key = JSON.stringify(labelValues);
    let series = this.#seriesByValues.get(key);
    if (series === undefined) {
      series = { data: this.#createData(), labelValues };
      this.#seriesByValues.set(key, series);
      this.#sortedSeries = undefined;
    }
    this.#dataByLabels.set(labels, series.data);
    return series.data;
  }

  /** All series, sorted by their label values. */
  get series(): readonly Series<Data>[] {
    this.#sortedSeries ??= [...this.#seriesByValues.values()].sort(compareSeries);
    return this.#sortedSeries;
  }
}

/** A set of families with distinct names. */
export class Registry {
  readonly #families = new Map<string, Family>();
  /** The cached value of `families`. */
  #sortedFamilies: readonly Family[] | undefined;

  /** Adds the family of a counter or gauge, and returns it. */
  samples(settings: FamilySettings): Family<Sample> {
    return this.#add(new Family(settings, () => new Sample()));
  }

  /** Adds the family of a histogram, and returns it. */
  histogram(settings: FamilySettings): Family<Distribution> {
    const { buckets = [] } = settings;
    return this.#add(new Family(settings, () => new Distribution(buckets)));
  }

  /** All families, sorted by name. */
  get families(): readonly Family[] {
    this.#sortedFamilies ??= sortFamilies([...this.#families.values()]);
    return this.#sortedFamilies;
  }

  #add<Data extends Sample | Distribution>(family: Family<Data>): Family<Data> {
    this.#families.set(family.name, family);
    this.#sortedFamilies = undefined;
    return family;
  }
}

/** Returns a copy of the list that is sorted by name. */
export function sortFamilies(families: readonly Family[]): Family[] {
  return families.toSorted((a, b) => compareTexts(a.name, b.name));
}

function compareSeries(a: Series<unknown>, b: Series<unknown>): number {
  for (let i = 0; i < a.labelValues.length; i++) {
    const order = compareTexts(a.labelValues[i]!, b.labelValues[i]!);
    if (order !== 0) return order;
  }
  return 0;
}

function compareTexts(a: string, b: string): number {
  if (a < b) return -1;
  return a > b ? 1 : 0;
}
