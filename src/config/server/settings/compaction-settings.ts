/**
 * Interprets the flags of the automatic compaction. etcd accepts some values that make no sense.
 * Walnut gives them the same meaning, and warns of them.
 */
import { formatDuration, parseDuration } from "../../../base/go/go-values.ts";
import { HOUR_MS } from "../../../base/units.ts";
import type { AutoCompaction } from "../../../server/member/options.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import type { FlagName } from "../flags.ts";
import { type GivenFlags, valuesOf, type Warning } from "../given-flags.ts";
import { nameAsGiven } from "./former-names.ts";

const NANOSECONDS_PER_MS = 1_000_000;
const INT64_MAX = 2n ** 63n - 1n;

/** The value of `--auto-compaction-retention`. The mode decides what it means. */
type Retention =
  /** A whole number, 0 or more: hours in periodic mode, and revisions in revision mode. */
  | { readonly kind: "count"; readonly count: number }
  /** A duration, which may be negative. */
  | { readonly kind: "duration"; readonly ms: number };

/**
 * Returns the automatic compaction that two flags select, or undefined if nothing is compacted.
 * This is the counterpart of etcd's `parseCompactionRetention`.
 *
 * A retention of 0 or less disables the compaction. In revision mode, etcd reads a duration as its
 * number of nanoseconds, so that `5m` in effect never compacts anything.
 *
 * @throws ArgumentError for values that etcd rejects
 */
export function autoCompactionOf(mode: string, retentionText: string): AutoCompaction | undefined {
  if (mode !== "" && mode !== "periodic" && mode !== "revision") {
    rejectFlag(`--auto-compaction-mode: "${mode}" is neither periodic nor revision`);
  }

  const retention = maybeParseRetention(retentionText);
  if (retention === undefined) {
    const expected =
      mode === "revision"
        ? "a number of revisions"
        : "a number of hours, or a duration such as 30m";
    rejectFlag(
      `--auto-compaction-retention: "${retentionText}" is not ${expected}, or 0 to disable it`,
    );
  }

  switch (mode) {
    case "":
      if (retention.kind === "count" || retention.ms === 0) return undefined;
      return rejectFlag(
        `--auto-compaction-mode is empty: --auto-compaction-retention=${retentionText} needs periodic or revision`,
      );
    case "revision": {
      const retentionRevisions =
        retention.kind === "count" ? retention.count : nanosecondsOf(retention.ms);
      return retentionRevisions > 0 ? { mode, retentionRevisions } : undefined;
    }
    case "periodic": {
      const retentionMs = retention.kind === "count" ? retention.count * HOUR_MS : retention.ms;
      return retentionMs > 0 ? { mode, retentionMs } : undefined;
    }
  }
}

/** Warns of values that etcd accepts, although they hardly do what the user has intended. */
export function warningsOfCompaction(given: GivenFlags): readonly Warning[] {
  const { text } = valuesOf(given);
  const warnings: Warning[] = [];
  const warn = (name: FlagName, reason: string): void => {
    const fields = { name, value: text(name), reason };
    warnings.push({ message: "setting may not do what was intended", fields });
  };

  const retention = maybeParseRetention(text("auto-compaction-retention"));
  if (retention?.kind === "duration") {
    if (retention.ms < 0) {
      warn("auto-compaction-retention", "a negative duration disables the automatic compaction");
    } else if (retention.ms > 0 && text("auto-compaction-mode") === "revision") {
      const reason = `in revision mode ${formatDuration(retention.ms)} means ${nanosecondsOf(retention.ms)} revisions, as in etcd; set a number of revisions, or use --auto-compaction-mode=periodic`;
      warn("auto-compaction-retention", reason);
    }
  }

  const limitFlag = nameAsGiven(given, "compaction-batch-limit");
  if (Number(text(limitFlag)) < 0) warn(limitFlag, "a negative limit selects the default");
  return warnings;
}

/** Parses a retention. Returns undefined if it is neither a count nor a duration. */
function maybeParseRetention(text: string): Retention | undefined {
  if (text === "") return { kind: "count", count: 0 };

  // A count is a text that Go's `Atoi` reads as a number of 0 or more.
  const isCount = /^(\+?\d+|-0+)$/.test(text) && BigInt(text.replace("+", "")) <= INT64_MAX;
  if (isCount) return { kind: "count", count: Number(text) };

  const ms = parseDuration(text);
  return ms === undefined ? undefined : { kind: "duration", ms };
}

function nanosecondsOf(ms: number): number {
  return Math.round(ms * NANOSECONDS_PER_MS);
}
