/**
 * Prometheus' text format, version 0.0.4, as written by Go's client: `# HELP` and `# TYPE` before each family, no
 * family without series, and numbers in Go's `%g` format (`1e+06`).
 */
import { Distribution, type Family, type Sample, type Series } from "./registry.js";

export const TEXT_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Numbers in `[PLAIN_MIN, PLAIN_END)` have no exponent in Go's shortest form. */
const PLAIN_MIN = 1e-4;
const PLAIN_END = 1e6;

/** Cached starts of a series' lines, up to the space before the number: they never change. */
const heads = new WeakMap<Series<Sample | Distribution>, readonly string[]>();

export function familyText(family: Family): string {
  const { series, name, help, kind } = family;
  if (series.length === 0) return "";
  let text = `# HELP ${name} ${escapeHelp(help)}\n# TYPE ${name} ${kind}\n`;
  for (const each of series) {
    let head = heads.get(each);
    if (head === undefined) heads.set(each, (head = headsOf(family, each)));
    text += each.kept instanceof Distribution ? distributionText(head, each.kept) : sampleText(head[0]!, each.kept);
  }
  return text;
}

function sampleText(head: string, { value }: Sample): string {
  return `${head}${numberText(value)}\n`;
}

/** Buckets are cumulative. */
function distributionText(head: readonly string[], { counts, sum, count }: Distribution): string {
  let text = "";
  let below = 0;
  for (let bucket = 0; bucket < counts.length; bucket++) {
    below += counts[bucket]!;
    text += `${head[bucket]!}${numberText(below)}\n`;
  }
  return `${text}${head.at(-2)!}${numberText(sum)}\n${head.at(-1)!}${numberText(count)}\n`;
}

function headsOf({ name, labelNames, bounds }: Family, { kept, values }: Series<unknown>): string[] {
  const labels = labelNames.map((label, i) => `${label}="${escapeValue(values[i]!)}"`);
  if (!(kept instanceof Distribution)) return [`${name}${inBraces(labels)} `];
  const limits = [...bounds.map(numberText), "+Inf"];
  return [
    ...limits.map((limit) => `${name}_bucket${inBraces([...labels, `le="${limit}"`])} `),
    `${name}_sum${inBraces(labels)} `,
    `${name}_count${inBraces(labels)} `,
  ];
}

const inBraces = (labels: readonly string[]): string => (labels.length === 0 ? "" : `{${labels.join(",")}}`);

/** Formats a number like Go, with the fewest digits. */
export function numberText(value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "NaN" : value > 0 ? "+Inf" : "-Inf";
  const size = Math.abs(value);
  if (size === 0 || (size >= PLAIN_MIN && size < PLAIN_END)) return String(value);
  const [digits, exponent] = value.toExponential().split("e") as [string, string];
  return `${digits}e${exponent[0]!}${exponent.slice(1).padStart(2, "0")}`;
}

const escapeHelp = (text: string): string => text.replaceAll("\\", "\\\\").replaceAll("\n", String.raw`\n`);
const escapeValue = (text: string): string => escapeHelp(text).replaceAll('"', String.raw`\"`);
