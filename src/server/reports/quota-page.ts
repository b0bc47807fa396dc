/**
 * The JSON page `/walnut/quotas`, on which a member reports how much each prefix uses of its quota
 * (docs/operate/prefix-quotas.md).
 */
import { count, fits, flag, list, maybeJson, object, text, textOf } from "../../base/input/json.ts";

export const QUOTAS_PATH = "/walnut/quotas";

/** Tools warn when a prefix uses this share of its quota. */
export const QUOTA_WARNING_SHARE = 0.8;

/**
 * A prefix with a quota. Its usage is the size of its live keys and their values, plus 64 bytes for
 * each key.
 */
export interface PrefixQuota {
  readonly prefix: string;
  /** The line of the quota file that sets the limit. */
  readonly line: number;
  readonly usedBytes: number;
  readonly limitBytes: number;
}

/** A prefix to which a member has rejected writes. */
export interface QuotaRejection {
  readonly prefix: string;
  /** The time of the last rejection, in milliseconds since 1970. */
  readonly at: number;
}

/** The quotas of one member. */
export interface QuotaPage {
  /** The path of the quota file. */
  readonly file: string;
  /**
   * Why the file, or one of its lines, is not in effect. This is null if the whole file is in
   * effect.
   */
  readonly fault: string | null;
  /**
   * Whether the member is still counting its keys. Until it has finished, the usage is too low, and
   * no write is rejected.
   */
  readonly isCounting: boolean;
  /**
   * The prefixes, fullest first. A line with `*` has a row for each of its largest child prefixes.
   * If it has no children, it has one row under its own name.
   */
  readonly quotas: readonly PrefixQuota[];
  /** The lines that are in effect. A pattern is a prefix as it is written, with its `*`. */
  readonly rules: readonly { readonly pattern: string; readonly limitBytes: number }[];
  /** The rejections of the last hour, since the last change of the rules. */
  readonly rejections: readonly QuotaRejection[];
}

/** Returns the share of its quota that a prefix uses, which is at least 1 if the prefix is full. */
export function quotaShare({ usedBytes, limitBytes }: PrefixQuota): number {
  return usedBytes / limitBytes;
}

const readQuotaPage = object<QuotaPage>({
  file: text,
  fault: textOf,
  isCounting: flag,
  quotas: list(
    object<PrefixQuota>({ prefix: text, line: count, usedBytes: count, limitBytes: count }),
  ),
  rules: list(object<QuotaPage["rules"][number]>({ pattern: text, limitBytes: count })),
  rejections: list(object<QuotaRejection>({ prefix: text, at: count })),
});

/** Parses the page. Returns null for any other body, such as the error page of a proxy. */
export function parseQuotaPage(body: string): QuotaPage | null {
  const page = maybeJson(body);
  return fits(readQuotaPage, page) ? readQuotaPage(page, "the page") : null;
}
