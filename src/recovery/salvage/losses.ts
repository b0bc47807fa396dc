/**
 * Builds the part of a salvage's report that says what is lost from a damaged `db` (`report.ts`).
 * That includes the losses that cannot be assigned to a single key or bucket.
 */
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import {
  FATES,
  LISTED_KEYS_MAX,
  type Fate,
  type KeyLoss,
  type SalvageLoss,
  type SalvageReport,
  type TableLoss,
} from "./report.ts";

/** The loss of the file's last transaction. It casts no doubt on the state before that transaction. */
export const LAST_TRANSACTION_LOSS: TableLoss = {
  bucket: BUCKETS.meta,
  text: "The last transaction may be lost, with its changes of keys, leases, users and roles.",
};

/** Returns the loss of a write to an unknown page. */
export function lostWriteLoss(isProven: boolean): TableLoss {
  return {
    bucket: BUCKETS.meta,
    text: `The disk ${isProven ? "has" : "may have"} lost a write, and it is not known to which page: any key, lease, user or role may be missing or out of date.`,
  };
}

/** Counts the keys of each fate, and lists as many of them as a report may have, the worst first. */
export function summarizeKeys(keyLosses: Iterable<KeyLoss>): Pick<SalvageLoss, "counts" | "keys"> {
  const counts = Object.fromEntries(FATES.map((fate) => [fate, 0])) as Record<Fate, number>;
  const keysByFate = new Map<Fate, KeyLoss[]>(FATES.map((fate) => [fate, []]));
  for (const loss of keyLosses) {
    counts[loss.fate]++;
    if (counts[loss.fate] <= LISTED_KEYS_MAX) keysByFate.get(loss.fate)!.push(loss);
  }
  return { counts, keys: [...keysByFate.values()].flat().slice(0, LISTED_KEYS_MAX) };
}

/** Returns the report with `LAST_TRANSACTION_LOSS` added. */
export function withLastTransactionLost(report: SalvageReport): SalvageReport {
  return { ...report, loss: addTableLoss(report.loss, LAST_TRANSACTION_LOSS) };
}

/**
 * Returns the report with a warning about a source in which the sum of the page checksums is wrong.
 * Any key may then be wrong, because the source's rows were taken as proof, or the log was applied
 * to it.
 */
export function withDamagedSource(report: SalvageReport, path: string): SalvageReport {
  const text =
    `One of the pages of the source ${path} is not the one that was written (BOLT_PAGE_SUM), so any key, lease, user or role may be ` +
    "missing or out of date. Prefer another source, or see what a salvage loses without this one.";
  const loss = addTableLoss(report.loss, { bucket: BUCKETS.meta, text });
  return { ...report, loss: { ...loss, isUnbounded: true } };
}

function addTableLoss(loss: SalvageLoss | null, tableLoss: TableLoss): SalvageLoss {
  if (loss !== null) return { ...loss, tables: [...loss.tables, tableLoss] };
  return {
    revisions: [],
    ...summarizeKeys([]),
    tables: [tableLoss],
    opensAccess: false,
    compactedAt: null,
  };
}
