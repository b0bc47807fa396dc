/**
 * Writes metrics in Prometheus' text format, version 0.0.4, exactly as its Go client does. Each
 * family begins with `# HELP` and `# TYPE`, a family without series is left out, and numbers have
 * Go's format `%g`, as in `1e+06`.
 */
import {
  Distribution,
  type Family,
  type FamilySettings,
  type Labels,
  Registry,
  type Sample,
  type Series,
} from "./registry.ts";

export const TEXT_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Go writes a number without an exponent if its magnitude is in `[PLAIN_MIN, PLAIN_END)`. */
const PLAIN_MIN = 1e-4;
const PLAIN_END = 1e6;

/** Caches the result of `linePrefixesOf` for each series, since its name and labels never change. */
const linePrefixes = new WeakMap<Series<Sample | Distribution>, readonly string[]>();

/**
 * Renders a whole page of counters and gauges from a list of values. This is for a process that is
 * not a member and keeps no registry, such as `walnut archive`.
 *
 * @param descriptions the kind, help text and label names of each metric
 */
export function samplesText<Name extends string>(
  descriptions: Readonly<Record<Name, Omit<FamilySettings, "name">>>,
  samples: readonly (readonly [name: Name, value: number, labels?: Labels])[],
): string {
  const registry = new Registry();
  const families = new Map<string, Family<Sample>>();
  for (const name of Object.keys(descriptions)) {
    families.set(name, registry.samples({ ...descriptions[name as Name], name }));
  }
  for (const [name, value, labels = {}] of samples) families.get(name)!.with(labels).value = value;
  return registry.families.map((family) => familyText(family)).join("");
}

/** Returns all lines of a family, or the empty string if the family has no series. */
export function familyText(family: Family): string {
  const { name, help, kind } = family;
  if (family.series.length === 0) return "";

  let text = `# HELP ${name} ${escapeHelp(help)}\n# TYPE ${name} ${kind}\n`;
  for (const series of family.series) {
    const prefixes = linePrefixes.getOrInsertComputed(series, () => linePrefixesOf(family, series));
    if (series.data instanceof Distribution) {
      text += distributionText(prefixes, series.data);
    } else {
      text += `${prefixes[0]!}${numberText(series.data.value)}\n`;
    }
  }
  return text;
}

/** Returns the lines of one series of a histogram. In this format, its buckets are cumulative. */
function distributionText(
  prefixes: readonly string[],
  { counts, sum, count }: Distribution,
): string {
  let text = "";
  let cumulativeCount = 0;
  for (let bucket = 0; bucket < counts.length; bucket++) {
    cumulativeCount += counts[bucket]!;
    text += `${prefixes[bucket]!}${numberText(cumulativeCount)}\n`;
  }
  text += `${prefixes.at(-2)!}${numberText(sum)}\n`;
  text += `${prefixes.at(-1)!}${numberText(count)}\n`;
  return text;
}

/**
 * Returns the beginning of each line of a series, including the space before the number. A counter
 * or gauge has one line. A histogram has a line for each bucket, then one for its sum and one for
 * its count.
 */
function linePrefixesOf(
  { name, labelNames, bounds }: Family,
  { data, labelValues }: Series<unknown>,
): string[] {
  const labels = labelNames.map((label, i) => `${label}="${escapeLabelValue(labelValues[i]!)}"`);
  if (!(data instanceof Distribution)) return [`${name}${inBraces(labels)} `];

  const upperBounds = [...bounds.map(numberText), "+Inf"];
  return [
    ...upperBounds.map((bound) => `${name}_bucket${inBraces([...labels, `le="${bound}"`])} `),
    `${name}_sum${inBraces(labels)} `,
    `${name}_count${inBraces(labels)} `,
  ];
}

/** Joins labels as `{a="1",b="2"}`. Without labels, there are no braces. */
function inBraces(labels: readonly string[]): string {
  return labels.length === 0 ? "" : `{${labels.join(",")}}`;
}

/** Formats a number as Go does, with the fewest digits that identify it. */
export function numberText(value: number): string {
  if (Number.isNaN(value)) return "NaN";
  if (!Number.isFinite(value)) return value > 0 ? "+Inf" : "-Inf";

  const magnitude = Math.abs(value);
  const isPlain = magnitude === 0 || (magnitude >= PLAIN_MIN && magnitude < PLAIN_END);
  if (isPlain) return String(value);

  // Unlike JavaScript, Go writes at least two digits of the exponent.
  const [mantissa, exponent] = value.toExponential().split("e") as [string, string];
  const sign = exponent[0]!;
  return `${mantissa}e${sign}${exponent.slice(1).padStart(2, "0")}`;
}

function escapeHelp(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", String.raw`\n`);
}

function escapeLabelValue(text: string): string {
  return escapeHelp(text).replaceAll('"', String.raw`\"`);
}
