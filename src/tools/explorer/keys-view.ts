/**
 * Reads two things from a database file for the web page of `walnut open`: what takes the space
 * below a prefix (the view `keys`), and the value of one key (the view `value`).
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { signedLeaseText } from "../../base/display/lease-text.ts";
import { mebibytes } from "../../base/units.ts";
import type { DatabaseFile } from "../../readers/database/database-file.ts";
import type { KeyHistory } from "../../readers/database/key-sorter.ts";
import { type PrefixPart, PrefixSizes } from "../sizes/prefix-sizes.ts";
import type { KeyWording } from "./dependencies.ts";
import type { KeyCatalog } from "./key-catalog.ts";
import { nameOf, namesAbove, nextSlash } from "./name.ts";
import { valueText } from "./shown-value.ts";
import { previewOf, skippedPreview } from "./value-preview.ts";
import type { KeySizeView, KeysView, ValueView } from "./views.ts";

/**
 * What a view of a prefix covers:
 *
 * - `largest`: all keys below the prefix, divided into the largest longer prefixes;
 * - `each`: the same keys, divided into ten times as many prefixes;
 * - `directly`: only the keys that have no further `/` after the prefix.
 */
type KeysMode = "largest" | "each" | "directly";

/** A view divides its keys into at most this many parts. The second limit is for the mode `each`. */
const PARTS_MAX = 40;
const PARTS_OF_EACH_MAX = 400;
/** A view lists this many of the largest keys. */
const LISTED_KEYS_MAX = 100;
/** The keys can be divided at the first, second or third `/` after the prefix. */
const DIVISION_DEPTHS = [1, 2, 3];
/** A division is uninformative if its largest part has this share of all bytes. */
const DOMINANT_SHARE = 0.95;
/** The values that one view reads for its previews have at most this total size. */
const PREVIEWED_BYTES_MAX = mebibytes(8);

export function isKeysMode(text: string): text is KeysMode {
  return text === "largest" || text === "each" || text === "directly";
}

/** Adds up the keys below a prefix, divides them into parts, and lists the largest keys. */
export async function readKeysView(
  wording: KeyWording,
  catalog: KeyCatalog,
  database: DatabaseFile,
  prefix: Uint8Array,
  mode: KeysMode,
): Promise<KeysView> {
  const sizesByDepth = DIVISION_DEPTHS.map((depth) => new PrefixSizes(prefix, depth));
  const largestKeys = new LargestKeys();
  const total = { keys: 0, versions: 0, liveBytes: 0, historyBytes: 0 };

  for await (const histories of catalog.histories({ prefix })) {
    for (const history of histories) {
      if (mode === "directly" && nextSlash(history.key, prefix.length) >= 0) continue;
      for (const sizes of sizesByDepth) sizes.add(history);
      largestKeys.add(history);

      const liveBytes = history.isDeletion ? 0 : history.newestBytes;
      if (!history.isDeletion) total.keys++;
      total.versions += history.versions;
      total.liveBytes += liveBytes;
      total.historyBytes += history.totalBytes - liveBytes;
    }
  }

  const parts = chooseDivision(sizesByDepth, mode === "each" ? PARTS_OF_EACH_MAX : PARTS_MAX);
  return {
    prefix: nameOf(wording, prefix),
    above: namesAbove(wording, prefix),
    total,
    parts: parts.map(({ prefix: partPrefix, ...amounts }) => ({
      ...amounts,
      prefix: nameOf(wording, partPrefix),
    })),
    keys: keySizeViews(wording, database, largestKeys.sorted()),
  };
}

/**
 * Returns the parts at the smallest depth at which no part has nearly all bytes. For example, it
 * does not help to learn that everything in a Kubernetes cluster is below `/registry/`.
 */
function chooseDivision(
  sizesByDepth: readonly PrefixSizes[],
  partsMax: number,
): readonly PrefixPart[] {
  const divisions = sizesByDepth.map((sizes) => sizes.parts(partsMax));
  return divisions.find(isInformative) ?? divisions[0]!;
}

/** @param parts the largest part is first */
function isInformative(parts: readonly PrefixPart[]): boolean {
  const partBytes = parts.map(({ liveBytes, historyBytes }) => liveBytes + historyBytes);
  const totalBytes = partBytes.reduce((sum, bytes) => sum + bytes, 0);
  return partBytes[0]! < totalBytes * DOMINANT_SHARE;
}

/** Describes each key, with a preview of its value as long as `PREVIEWED_BYTES_MAX` allows. */
function keySizeViews(
  wording: KeyWording,
  database: DatabaseFile,
  histories: readonly KeyHistory[],
): KeySizeView[] {
  let previewBytesLeft = PREVIEWED_BYTES_MAX;
  return histories.map((history): KeySizeView => {
    const { key, versions, isDeletion, newestBytes, valueBytes, totalBytes } = history;
    const liveBytes = isDeletion ? 0 : newestBytes;
    const sizes = {
      key: nameOf(wording, key),
      versions,
      isDeleted: isDeletion,
      liveBytes,
      historyBytes: totalBytes - liveBytes,
    };
    if (isDeletion) return { ...sizes, preview: { bytes: null, form: "note", text: "deleted" } };

    // The catalog may be older than the file. The revision that it names may then be gone, or
    // belong to another key. Such a key gets no preview either.
    const keyValue = valueBytes > previewBytesLeft ? undefined : database.newest(history);
    if (keyValue === undefined || !equalBytes(keyValue.key, key)) {
      return { ...sizes, preview: skippedPreview(valueBytes) };
    }

    previewBytesLeft -= valueBytes;
    return {
      ...sizes,
      preview: previewOf(key, keyValue.value),
      lease: keyValue.lease === 0n ? null : signedLeaseText(keyValue.lease),
    };
  });
}

/**
 * Reads the newest value of a key. Unlike the list of its versions, this needs no pass over the
 * database or the log.
 */
export async function readValueView(
  wording: KeyWording,
  catalog: KeyCatalog,
  database: DatabaseFile,
  key: Uint8Array,
): Promise<ValueView> {
  // If the key is in the catalog, it is the first of all keys that begin with it.
  const firstBatch = await catalog.histories({ prefix: key }).next();
  const keyValue = firstBatch.done === true ? undefined : database.newest(firstBatch.value[0]!);
  if (keyValue === undefined || !equalBytes(keyValue.key, key)) {
    return { key: nameOf(wording, key), newest: null };
  }

  const text = valueText(Buffer.from(key).toString(), keyValue.value);
  return {
    key: nameOf(wording, key),
    newest: { ...text, revision: keyValue.modRevision, valueBytes: keyValue.value.length },
  };
}

/** Collects the `LISTED_KEYS_MAX` keys whose versions take the most bytes, in bounded memory. */
class LargestKeys {
  #candidates: KeyHistory[] = [];
  /** A key must exceed this size to become a candidate. */
  #thresholdBytes = 0;

  add(history: KeyHistory): void {
    if (history.totalBytes <= this.#thresholdBytes) return;
    this.#candidates.push(history);

    // Sort only when the list has doubled, so that most keys cost a single comparison.
    if (this.#candidates.length < 2 * LISTED_KEYS_MAX) return;
    this.#candidates = this.sorted();
    this.#thresholdBytes = this.#candidates.at(-1)!.totalBytes;
  }

  /** Returns the largest keys, in descending order of their sizes. */
  sorted(): KeyHistory[] {
    return this.#candidates
      .toSorted((a, b) => b.totalBytes - a.totalBytes)
      .slice(0, LISTED_KEYS_MAX);
  }
}
