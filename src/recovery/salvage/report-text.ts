/**
 * Formats the report on the salvage of a damaged `db` (`report.ts`), for `walnut doctor` and
 * `walnut db salvage`: as text for people, and as JSON for programs.
 */
import { counted } from "../../base/display/counted.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { equalBytes } from "../../base/binary/bytes.ts";
import { hexText, textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import {
  FATES,
  type Basis,
  type Fate,
  type KeyLoss,
  type LostRevisions,
  type SalvageLoss,
  type SalvageReport,
} from "./report.ts";

/** The most pages, and the most keys of each fate, that the text shows. */
const SHOWN_MAX = 10;
/** The most ranges of revisions that one sentence shows. */
const SHOWN_RANGES_MAX = 3;

/** Phrases that follow a number of keys, as in "3 keys missing, and may have existed". */
const FATE_TEXTS: Readonly<Record<Fate, string>> = {
  lost: "missing, and may have existed",
  stale: "possibly stale: changed or deleted in a lost revision",
  revived: "from an older copy: possibly changed or deleted since",
  unverified:
    "unverified: from a damaged page, or from a logged request whose outcome or revision is not known",
  renumbered: "with the right value, but possibly another version or revision",
  history: "intact, but without an earlier version",
};

/** The flags that choose whether a salvage takes its rows from the tree or from all pages. */
export const BASIS_FLAGS: Readonly<Record<Basis, string>> = {
  tree: "--keep-db",
  pages: "--all-pages",
};

/** Phrases that follow a number of keys, as in "keeps 90 keys from all pages". */
export const BASIS_TEXTS: Readonly<Record<Basis, string>> = {
  tree: "from the tree of db, with its gaps filled",
  pages: "from all pages, which can bring deleted keys back",
};

const OPEN_ACCESS_WARNING =
  "AUTHENTICATION IS OFF in the salvaged database, so Walnut starts on it only with --initial-root-password-file, which " +
  "enables it again, or with --accept-lost-auth. With that flag, and under etcd, whoever reaches the client port can read and change every key";

/**
 * Describes the newest ranges of revisions. The oldest ranges are often only the gaps that a
 * compaction has left, and would push a real loss out of the text.
 */
function revisionsText(revisions: readonly LostRevisions[]): string {
  const shown = revisions.slice(-SHOWN_RANGES_MAX).map(rangeText);
  const hiddenCount = revisions.length - shown.length;
  const more = hiddenCount > 0 ? ` and ${counted(hiddenCount, "older range")}` : "";
  const isSingleRevision = revisions.length === 1 && revisions[0]!.low === revisions[0]!.high;
  return `revision${isSingleRevision ? "" : "s"} ${shown.join(", ")}${more}`;
}

function rangeText({ low, high, isOpenEnded }: LostRevisions): string {
  if (isOpenEnded === true) return `${low} onwards`;
  return low === high ? `${low}` : `${low} to ${high}`;
}

/** Returns the loss as one phrase that completes "the salvage loses". */
export function lossSummary(loss: SalvageLoss): string {
  const { revisions, counts, tables, compactedAt } = loss;
  const unnamedRanges = revisions.filter(({ areKeysNamed }) => !areKeysNamed);
  const doubtfulCount = counts.stale + counts.revived + counts.unverified;

  const parts: string[] = [];
  if (loss.opensAccess) parts.push("the users and roles, which turns authentication OFF");
  if (unnamedRanges.length > 0) {
    parts.push(`possibly the keys last written in ${revisionsText(unnamedRanges)}`);
  }
  if (counts.lost > 0) parts.push(`up to ${counted(counts.lost, "key")} known by name`);
  if (doubtfulCount > 0) {
    parts.push(`possibly the newest state of ${counted(doubtfulCount, "key")}`);
  }
  if (counts.renumbered > 0) {
    parts.push(`the version numbers of ${counted(counts.renumbered, "key")}`);
  }
  if (loss.isUnbounded) {
    parts.push("possibly changes of any key, lease, user or role");
  } else if (tables.length > 0) {
    const names = tables.map(({ bucket }) => bucket).join(", ");
    parts.push(`possibly rows of the bucket${tables.length === 1 ? "" : "s"} ${names}`);
  }
  if (compactedAt !== null) parts.push(`the history up to revision ${compactedAt}`);

  return parts.length === 0 ? "changes that later ones have replaced" : parts.join("; ");
}

/** Returns a line for each of the first damaged pages, and one that counts the rest. */
export function damageLines({ damage }: Pick<SalvageReport, "damage">): string[] {
  const lines = damage
    .slice(0, SHOWN_MAX)
    .map(({ detail, bucket }) => (bucket === null ? detail : `${detail} (bucket ${bucket})`));
  const hiddenCount = damage.length - SHOWN_MAX;
  if (hiddenCount > 0) lines.push(`and ${counted(hiddenCount, "more damaged page")}`);
  return lines;
}

/** Returns a line that says what the salvage keeps, followed by its `lossLines`. */
export function salvageLines(report: SalvageReport): string[] {
  return [keptLine(report), ...(report.loss === null ? [] : lossLines(report.loss))];
}

function keptLine({ basis, keyCount, found, base }: SalvageReport): string {
  if (base !== null) return `A salvage takes ${base} and applies the log to it.`;

  const finds: string[] = [];
  if (found.inPages > 0) {
    finds.push(`${counted(found.inPages, "change")} in other pages or sources`);
  }
  if (found.inLog > 0) finds.push(`${counted(found.inLog, "change")} in the log`);

  const basisText = basis === undefined ? "" : ` ${BASIS_TEXTS[basis]}`;
  const findsText = finds.length === 0 ? "" : `; it finds ${finds.join(" and ")}`;
  return `A salvage keeps ${counted(keyCount ?? 0, "key")}${basisText}${findsText}.`;
}

/** Describes a loss in detail. If authentication is lost, the first line says so. */
export function lossLines(loss: SalvageLoss): string[] {
  const { revisions, counts, keys, tables, opensAccess, compactedAt } = loss;
  const lines = opensAccess ? [`${OPEN_ACCESS_WARNING}.`] : [];

  const unnamedRanges = revisions.filter(({ areKeysNamed }) => !areKeysNamed);
  const namedRanges = revisions.filter(({ areKeysNamed }) => areKeysNamed);
  if (unnamedRanges.length > 0) {
    lines.push(
      `Keys that were last written in ${revisionsText(unnamedRanges)} may be lost, and their names with them.`,
    );
  }
  if (namedRanges.length > 0) {
    lines.push(
      `Changes in ${revisionsText(namedRanges)} may be lost; the log shows which keys that can affect.`,
    );
  }

  for (const fate of FATES) {
    if (counts[fate] > 0) lines.push(...fateLines(fate, counts[fate], keys));
  }

  lines.push(...tables.map(({ text }) => text));
  if (compactedAt !== null) {
    lines.push(`The history counts as compacted up to revision ${compactedAt}.`);
  }
  return lines;
}

/** Returns a heading for the keys with one fate, and a line for each of the first of them. */
function fateLines(fate: Fate, keyCount: number, listedKeys: readonly KeyLoss[]): string[] {
  const heading = `${counted(keyCount, "key")} ${FATE_TEXTS[fate]}`;
  const shown = listedKeys.filter((loss) => loss.fate === fate).slice(0, SHOWN_MAX);
  // Keys with worse fates may have filled the report's list.
  if (shown.length === 0) return [`${heading}.`];

  const lines = [`${heading}:`, ...shown.map(({ key }) => `  ${quoteBytes(key)}`)];
  if (keyCount > shown.length) lines.push(`  and ${keyCount - shown.length} more`);
  return lines;
}

/**
 * Returns the loss of a key as a value for `JSON.stringify`. The key becomes text. A key that is
 * not UTF-8 also has its exact bytes in `keyHex`.
 */
export function keyLossJson({ key, fate, revision }: KeyLoss): object {
  const text = textFromUtf8(key);
  const isUtf8 = equalBytes(utf8FromText(text), key);
  if (isUtf8) return { key: text, fate, revision };

  const keyHex = Array.from(key, (byte) => hexText(byte, 2)).join("");
  return { key: text, keyHex, fate, revision };
}

/**
 * Returns the report as a value for `JSON.stringify`.
 *
 * @param otherReport the report of the basis that was not chosen, if both were planned
 */
export function salvageJson(report: SalvageReport, otherReport?: SalvageReport): object {
  const { loss } = report;
  return {
    ...report,
    otherKeyCount: otherReport?.keyCount,
    loss: loss && { ...loss, keys: loss.keys.map(keyLossJson) },
  };
}
