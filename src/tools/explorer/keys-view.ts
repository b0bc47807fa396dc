/** What fills a database: the keys below a prefix, and the whole file. */
import {
  type Advice,
  type AdviceTarget,
  adviseOnSizes,
  type DatabaseFile,
  FILE_PARTS,
  type KeyHistory,
  measureSizes,
  type PrefixPart,
} from "../database-view/index.js";
import { PrefixSizes } from "../database-view/prefix-sizes.js";
import type { OnProgress, Wording } from "./dependencies.js";
import type { KeyCatalog } from "./key-catalog.js";
import { nameOf, namesAbove, nextSlash } from "./name.js";
import type { FileView, KeySizeView, KeysView } from "./views.js";

/** `directly` has only keys without a further `/`, `each` more prefixes than `largest`. */
export type KeysMode = "largest" | "directly" | "each";

const PARTS_MAX = 40;
const PARTS_EACH_MAX = 400;
const KEYS_MAX = 100;
/** Numbers of `/` at which the keys below a prefix can be divided. */
const LEVELS = [1, 2, 3];
const SHARE_MAX = 0.95;

export async function readKeys(
  wording: Wording,
  catalog: KeyCatalog,
  prefix: Uint8Array,
  mode: KeysMode,
): Promise<KeysView> {
  const levels = LEVELS.map((depth) => new PrefixSizes(prefix, depth));
  const largest = new LargestKeys();
  const total = { keys: 0, versions: 0, liveBytes: 0, historyBytes: 0 };
  for await (const histories of catalog.histories({ prefix })) {
    for (const history of histories) {
      if (mode === "directly" && nextSlash(history.key, prefix.length) >= 0) continue;
      for (const sizes of levels) sizes.add(history);
      largest.add(history);
      const live = history.isDeletion ? 0 : history.newestBytes;
      if (!history.isDeletion) total.keys++;
      total.versions += history.versions;
      total.liveBytes += live;
      total.historyBytes += history.totalBytes - live;
    }
  }
  return {
    prefix: nameOf(wording, prefix),
    above: namesAbove(wording, prefix),
    total,
    parts: divide(levels, mode === "each" ? PARTS_EACH_MAX : PARTS_MAX).map(({ prefix: below, ...part }) => ({
      ...part,
      prefix: nameOf(wording, below),
    })),
    keys: largest.keys().map((history) => keySize(wording, history)),
  };
}

/** The first level at which no prefix has nearly everything: of `/registry/` alone, nobody learns anything. */
function divide(levels: readonly PrefixSizes[], partsMax: number): readonly PrefixPart[] {
  const divisions = levels.map((sizes) => sizes.parts(partsMax));
  const isTelling = (parts: readonly PrefixPart[]): boolean => {
    const sizes = parts.map(({ liveBytes, historyBytes }) => liveBytes + historyBytes);
    return sizes[0]! < sizes.reduce((sum, size) => sum + size, 0) * SHARE_MAX;
  };
  return divisions.find(isTelling) ?? divisions[0]!;
}

function keySize(wording: Wording, { key, versions, isDeletion, newestBytes, totalBytes }: KeyHistory): KeySizeView {
  const liveBytes = isDeletion ? 0 : newestBytes;
  const historyBytes = totalBytes - liveBytes;
  return { key: nameOf(wording, key), versions, isDeleted: isDeletion, liveBytes, historyBytes };
}

class LargestKeys {
  #keys: KeyHistory[] = [];
  #smallest = 0;

  add(history: KeyHistory): void {
    if (history.totalBytes <= this.#smallest) return;
    this.#keys.push(history);
    if (this.#keys.length < 2 * KEYS_MAX) return;
    this.#keys = this.keys();
    this.#smallest = this.#keys.at(-1)!.totalBytes;
  }

  keys(): KeyHistory[] {
    return this.#keys.toSorted((a, b) => b.totalBytes - a.totalBytes).slice(0, KEYS_MAX);
  }
}

// ---- the file -------------------------------------------------------------------------------------------------------

const ADVICE: Readonly<Record<Advice["reason"], string>> = {
  compact: "Delete older versions while the server is running; their space becomes free pages",
  defragment: "Return free pages to the file system",
  quota: "Above its quota, a server rejects writes. Start it with a larger one",
  alarm: "Writes are rejected until the alarm is cleared, after the commands above",
};

/** Reads the whole file. */
export async function readFileSizes(
  database: DatabaseFile,
  catalog: KeyCatalog,
  target: AdviceTarget,
  onProgress: OnProgress,
): Promise<FileView> {
  const { revision: newest, compactRevision: compacted, hasSpaceAlarm } = database;
  const report = await measureSizes(
    {
      revision: newest,
      compactRevision: compacted,
      hasSpaceAlarm,
      pages: (progress) => database.pages(progress),
      histories: () => catalog.histories(),
    },
    { partsMax: 1, keysMax: 1, onProgress: (done, total) => onProgress("Reading the file", done, total) },
  );
  const { bytes, revision, compactRevision, file } = report;
  return {
    bytes,
    revision,
    compactRevision,
    parts: FILE_PARTS.map(([part, name]) => ({ name, bytes: file[part] })),
    advice: adviseOnSizes(report, target).map(({ reason, command }) => {
      return { title: ADVICE[reason], loses: null, commands: [command] };
    }),
  };
}
