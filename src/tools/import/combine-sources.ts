/**
 * Combines the inputs of `walnut import` and `walnut diff`. Each input, such as a file or a
 * cluster, is a source: a sorted stream of key-values (`key-source.ts`). This file moves the keys
 * of a source to another prefix, and merges several sources into one.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { textFromUtf8 } from "../../base/binary/text.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { isOpenPrefix } from "../../base/input/open-prefix.ts";
import { ImportError } from "./errors.ts";
import { type KeySource, locationOfKey, type SourceKeyValue } from "./key-source.ts";
import { type Match, matchSorted } from "./matches.ts";

const SLASH = 0x2f;

type Batches = AsyncGenerator<readonly SourceKeyValue[]>;

/**
 * Returns the source with the prefix `from` of each key replaced by `to`. All keys must begin with
 * `from`, so the move keeps their order. The source need not be sorted yet.
 *
 * A prefix that does not end with a separator can split a name or join two: `mode` below `/shop`
 * would become `/shopmode`. Reading such a key throws an `ImportError`.
 */
export function movedSource(source: KeySource, from: Uint8Array, to: Uint8Array): KeySource {
  if (equalBytes(from, to)) return source;
  const { name, isLeftOut } = source;
  const batches = movedBatches(source, from, to);
  if (isLeftOut === undefined) return { name, batches };

  // `isLeftOut` tells whether a key belongs to a hidden file that the source has skipped. Callers
  // ask about a moved key, while the source knows only the original key.
  const isMovedKeyLeftOut = (key: Uint8Array): boolean =>
    equalBytes(key.subarray(0, to.length), to) &&
    isLeftOut(Buffer.concat([from, key.subarray(to.length)]));
  return { name, batches, isLeftOut: isMovedKeyLeftOut };
}

async function* movedBatches(source: KeySource, from: Uint8Array, to: Uint8Array): Batches {
  // A prefix is open if it ends in a letter or a digit, and so possibly in the middle of a name.
  const openPrefix = [from, to].map((prefix) => textFromUtf8(prefix)).find(isOpenPrefix);
  // For the key `/staging/a`, a move from `/staging` to `/production` is right. A move to
  // `/production/` would double the slash.
  const acceptsSlash = to.at(-1) !== SLASH;

  const move = (keyValue: SourceKeyValue): SourceKeyValue => {
    const rest = keyValue.key.subarray(from.length);
    const key = Buffer.concat([to, rest]);
    const isWholeName = rest.length === 0 || (rest[0] === SLASH && acceptsSlash);
    if (openPrefix === undefined || isWholeName) return { ...keyValue, key };

    const finding = `${locationOfKey(source.name, keyValue)}: ${quoteBytes(keyValue.key)} would become ${quoteBytes(key)}`;
    const advice = `end the prefix ${openPrefix} with a separator, as in ${openPrefix}/`;
    throw new ImportError("IMPORT_REFUSED", { finding, advice });
  };

  for await (const batch of source.batches) yield batch.map(move);
}

/**
 * Returns one source with the keys of all sources. Reading it throws an `ImportError` for a key
 * that is in two of them.
 */
export function mergedSource(sources: readonly KeySource[]): KeySource {
  if (sources.length === 1) return sources[0]!;
  return combinedSource(sources, mergedBatches(sources));
}

/** Returns the source that stands for several sources, given the batches of all their keys. */
export function combinedSource(sources: readonly KeySource[], batches: Batches): KeySource {
  const withHiddenFiles = sources.filter(({ isLeftOut }) => isLeftOut !== undefined);
  return {
    name: sources.map(({ name }) => name).join(", "),
    batches,
    isLeftOut: (key) => withHiddenFiles.some(({ isLeftOut }) => isLeftOut!(key)),
  };
}

/** Merges in halves, so that a key is compared only a few times. */
async function* mergedBatches(sources: readonly KeySource[]): Batches {
  if (sources.length === 1) {
    const { name, batches } = sources[0]!;
    for await (const batch of batches) {
      yield batch.map((keyValue) => ({ sourceName: name, ...keyValue }));
    }
    return;
  }

  const middle = Math.floor(sources.length / 2);
  const firstHalf = mergedBatches(sources.slice(0, middle));
  const secondHalf = mergedBatches(sources.slice(middle));
  for await (const matches of matchSorted(firstHalf, secondHalf)) yield matches.map(chooseKeyValue);
}

/**
 * Chooses which side's key-value the merged source gets. A key with a lease is not imported, so the
 * same key of the other side takes precedence.
 *
 * @throws ImportError if both sides have the key without a lease
 */
export function chooseKeyValue({ key, a, b }: Match): SourceKeyValue {
  if (a?.lease !== 0n) return (b ?? a)!;
  if (b?.lease !== 0n) return a;
  const finding = `the key ${quoteBytes(key)} is in two sources: ${locationOfKey("", a)} and ${locationOfKey("", b)}`;
  throw new ImportError("IMPORT_REFUSED", { finding, advice: "remove it from one of them" });
}
