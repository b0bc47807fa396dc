/**
 * Formats the line that `walnut undo` prints for one key, as text or as JSON. The line says what
 * the requests to undo have done to the key, and what its old value was.
 */
import { counted } from "../../../base/display/counted.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { PutBackOutcome } from "../put-back.ts";
import type { ChangeOutline, Doubt } from "../key-history.ts";
import { base64, shownKey } from "../../../cli/print/print.ts";
import { valueText } from "../../history/value-text.ts";

/** What the requests to undo have done to a key. */
export type ChangeKind = "deleted" | "overwritten" | "created";

/** Says why an old value is uncertain. */
export const DOUBT_TEXTS: Readonly<Record<Doubt, string>> = {
  backup: "from the backup, may be outdated",
  request: "in doubt, because a request may have failed",
};

/** Why a key was skipped, by its outcome. `maybeSkipReason` adds the reason for `uncertain`. */
const SKIP_REASONS: Partial<Record<PutBackOutcome, string>> = {
  newer: "changed again later, so it needs --force",
  expired: "its lease is gone",
  lock: "it is the key of a lock or an election, which its holder may have released",
  taken: "another Service has its cluster IP or its node port, so it needs --force",
  "too-large":
    "its old value is too large for a transaction, so the member needs a higher --max-request-bytes",
  unknown: "old value unknown",
};

export function kindOf({ before, after }: ChangeOutline): ChangeKind {
  if (before === "missing") return "created";
  return after === "missing" ? "deleted" : "overwritten";
}

/** Says why a key was skipped. Returns undefined for any other outcome. */
export function maybeSkipReason(
  outcome: PutBackOutcome,
  doubt: Doubt | undefined,
): string | undefined {
  if (outcome !== "uncertain") return SKIP_REASONS[outcome];
  return `old value ${DOUBT_TEXTS[doubt!]}, so it needs --include-uncertain`;
}

/**
 * Returns a key's line in the list of keys to put back. The line shows the old value if `change`
 * includes it, and otherwise the value's size.
 */
export function planLine(change: ChangeOutline): string {
  const { key, before, isChangedLater, newestRevision } = change;
  const parts = [`${kindOf(change).padEnd(12)} ${shownKey(key)}`];
  if (before === "unknown") {
    parts.push("old value unknown");
  } else if (before !== "missing") {
    const revision = before.revision === undefined ? "" : `, revision ${before.revision}`;
    const lease = before.lease === 0n ? "" : ` with lease ${leaseText(before.lease)}`;
    const value =
      before.value === undefined
        ? counted(before.valueBytes, "byte")
        : valueText(key, before.value, false);
    parts.push(`old value: ${value}${revision}${lease}`);
    if (before.doubt !== undefined) parts.push(DOUBT_TEXTS[before.doubt]);
  }

  if (isChangedLater) {
    const when = newestRevision === undefined ? "later" : `at revision ${newestRevision}`;
    parts.push(`changed again ${when}`);
  }
  return parts.join("  ");
}

/**
 * Returns a key's line of JSON (docs/reference/json.md).
 *
 * @param outcome given if the command has tried to write the key
 */
export function jsonLine(
  change: ChangeOutline,
  showsValue: boolean,
  outcome?: PutBackOutcome,
): string {
  const { key, before, newestRevision, isChangedLater } = change;
  let old: object | undefined;
  if (typeof before !== "string") {
    old = {
      modRevision: before.revision,
      lease: before.lease === 0n ? undefined : leaseText(before.lease),
      valueBytes: before.valueBytes,
      value: showsValue ? base64(before.value!) : undefined,
      doubt: before.doubt,
    };
  }
  return JSON.stringify({
    key: base64(key),
    change: kindOf(change),
    newestRevision,
    changedLater: isChangedLater,
    old,
    outcome,
  });
}

/** Formats the ID of a lease as an unsigned hexadecimal number. */
export function leaseText(lease: bigint): string {
  return memberIdText(BigInt.asUintN(64, lease));
}
