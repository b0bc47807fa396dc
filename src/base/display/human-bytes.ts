/** Formats sizes for people. */

const DECIMAL_UNITS = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

/** Formats a size in powers of 1000, as etcdctl does: `512 B`, `20 kB`, `2.1 GB`. */
export function humanBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const power = Math.floor(Math.log(bytes) / Math.log(1000));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  const valueText = value < 10 ? value.toFixed(1) : roundHalfToEven(value);
  return `${valueText} ${DECIMAL_UNITS[power]!}`;
}

/** Rounds like Go's `%.0f`: 20.5 becomes 20, and 21.5 becomes 22. */
function roundHalfToEven(value: number): number {
  const below = Math.floor(value);
  if (value - below !== 0.5) return Math.round(value);
  return below % 2 === 0 ? below : below + 1;
}

interface QuotaUnit {
  readonly name: string;
  readonly base: 1000 | 1024;
  readonly bytes: number;
}

/** The units in which people write a quota, largest first. */
const QUOTA_UNITS: readonly QuotaUnit[] = [
  { name: "TiB", base: 1024, bytes: 1024 ** 4 },
  { name: "TB", base: 1000, bytes: 1000 ** 4 },
  { name: "GiB", base: 1024, bytes: 1024 ** 3 },
  { name: "GB", base: 1000, bytes: 1000 ** 3 },
  { name: "MiB", base: 1024, bytes: 1024 ** 2 },
  { name: "MB", base: 1000, bytes: 1000 ** 2 },
  { name: "KiB", base: 1024, bytes: 1024 },
  { name: "kB", base: 1000, bytes: 1000 },
  { name: "B", base: 1000, bytes: 1 },
];

/**
 * Formats a quota in its shortest exact form, which is how people type it.
 *
 * With `bytes`, it formats that size instead, for display beside the quota. The size is rounded
 * down, and its unit has the same base as the quota's unit.
 */
export function quotaBytesText(limitBytes: number, bytes = limitBytes): string {
  const limit = maybeShortestExactForm(limitBytes);
  if (limit === undefined) return `${bytes} B`;

  const unitBytesMax = Math.min(bytes, limit.unit.bytes);
  const unit = QUOTA_UNITS.find(
    (candidate) => candidate.base === limit.unit.base && candidate.bytes <= unitBytesMax,
  );
  if (unit === undefined || unit.bytes === 1) return `${bytes} B`;

  // A size that has reached the quota must not be rounded to less than the quota.
  const roundedCount = Math.floor((10 * bytes) / unit.bytes) / 10;
  const count = bytes < limitBytes ? roundedCount : Math.max(roundedCount, limit.count);
  const countText = count < 10 && Number.isInteger(count) ? count.toFixed(1) : count;
  return `${countText} ${unit.name}`;
}

/**
 * Finds the unit in which a size has the fewest digits and is still exact, with at most three
 * decimals.
 */
function maybeShortestExactForm(bytes: number): { unit: QuotaUnit; count: number } | undefined {
  const forms = QUOTA_UNITS.map((unit) => ({
    unit,
    count: Number((bytes / unit.bytes).toFixed(3)),
  }));
  const exactForms = forms.filter(
    ({ unit, count }) => count >= 1 && Math.floor(count * unit.bytes) === bytes,
  );
  return exactForms.toSorted((a, b) => String(a.count).length - String(b.count).length)[0];
}
