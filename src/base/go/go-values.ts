/**
 * Parses and formats booleans, integers and durations as Go does, for flags, options and log lines.
 * Each parser returns undefined for a text that Go rejects.
 */

/** Parses a boolean like Go's `strconv.ParseBool`. */
export function parseGoBoolean(text: string): boolean | undefined {
  if (/^(1|t|T|TRUE|true|True)$/.test(text)) return true;
  return /^(0|f|F|FALSE|false|False)$/.test(text) ? false : undefined;
}

/** The forms of an integer in each base, with the prefix that `BigInt` needs for that base. */
const INTEGER_FORMS: readonly (readonly [prefix: string, form: RegExp])[] = [
  ["0x", /^0[xX](_?[0-9a-fA-F])+$/],
  ["0o", /^0[oO]?(_?[0-7])+$/],
  ["0b", /^0[bB](_?[01])+$/],
  ["", /^(0|[1-9](_?[0-9])*)$/],
];

/**
 * Parses an integer of any size. A prefix `0x`, `0o`, `0b` or `0` selects the base, and `_` may
 * group the digits.
 */
export function parseGoInteger(text: string): bigint | undefined {
  const digits = text.replace(/^[+-]/, "");
  const [prefix] = INTEGER_FORMS.find(([, form]) => form.test(digits)) ?? [];
  if (prefix === undefined) return undefined;
  const bareDigits = digits.replace(/^0[xXoObB]?(?=.)/, "").replaceAll("_", "");
  const value = BigInt(prefix + bareDigits);
  return text.startsWith("-") ? -value : value;
}

/** Go accepts both the micro sign and the Greek letter mu, which look the same. */
const MS_PER_UNIT: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** The longest duration. Go stores a duration as nanoseconds in a signed 64-bit integer. */
const DURATION_MS_MAX = 2 ** 63 / 1e6;

/**
 * Parses a duration such as `1h2m`, `.5s`, `-10ms` or `0`, like Go's `time.ParseDuration`. Returns
 * milliseconds.
 */
export function parseDuration(text: string): number | undefined {
  const match = /^([+-]?)((?:(?:\d+\.?\d*|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+|0)$/.exec(text);
  if (match === null) return undefined;
  let totalMs = 0;
  for (const [, amount, unit] of match[2]!.matchAll(/(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)/g)) {
    totalMs += Number(amount) * MS_PER_UNIT[unit!]!;
  }
  if (totalMs > DURATION_MS_MAX) return undefined;
  return match[1] === "-" && totalMs !== 0 ? -totalMs : totalMs;
}

const NANOSECONDS_PER_MS = 1_000_000;

/**
 * Formats a duration as Go prints it, for example in etcd's log lines: `1h0m0s`, `1.5s`,
 * `20.125ms`, `0s`.
 */
export function formatDuration(milliseconds: number): string {
  const nanoseconds = Math.round(Math.abs(milliseconds) * NANOSECONDS_PER_MS);
  const sign = milliseconds < 0 && nanoseconds > 0 ? "-" : "";
  return sign + textOfNanoseconds(nanoseconds);
}

/**
 * Formats less than a second in the largest unit that fits, and a longer time in hours, minutes and
 * seconds.
 */
function textOfNanoseconds(nanoseconds: number): string {
  if (nanoseconds === 0) return "0s";
  if (nanoseconds < 1_000) return `${nanoseconds}ns`;
  if (nanoseconds < 1_000_000) return `${decimalText(nanoseconds, 3)}µs`;
  if (nanoseconds < 1_000_000_000) return `${decimalText(nanoseconds, 6)}ms`;
  const minutes = Math.floor(nanoseconds / 60_000_000_000);
  const seconds = `${decimalText(nanoseconds - minutes * 60_000_000_000, 9)}s`;
  if (minutes === 0) return seconds;
  if (minutes < 60) return `${minutes}m${seconds}`;
  return `${Math.floor(minutes / 60)}h${minutes % 60}m${seconds}`;
}

/** Formats `value / 10^digits`, without trailing zeros. */
function decimalText(value: number, digits: number): string {
  const power = 10 ** digits;
  const fraction = String(value % power)
    .padStart(digits, "0")
    .replace(/0+$/, "");
  const whole = Math.floor(value / power);
  return fraction === "" ? `${whole}` : `${whole}.${fraction}`;
}
