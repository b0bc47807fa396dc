/** The names that users of a build rely on, and the files in `records/` that list them for each release. */
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { PROJECT } from "../support/binaries.js";

/** Has `COMMIT.txt` with the interface of each release, and `COMMIT.tar.xz` with what it has stored. */
export const RECORDS = join(PROJECT, "test/released/records");

/** Items such as `command put`, each with its parts, such as `--lease`. As text, each item is a line. */
export class Interface {
  readonly #partsByItem = new Map<string, Set<string>>();

  /** Everything in the records of these releases. */
  static recorded(commits: readonly string[]): Interface {
    const found = new Interface();
    for (const commit of commits) {
      for (const line of readFileSync(join(RECORDS, `${commit}.txt`), "utf8").match(/.+/g) ?? []) {
        const [item, parts] = line.split("\t");
        found.add(item!, parts?.split(" "));
      }
    }
    return found;
  }

  add(item: string, parts: readonly string[] = []): void {
    const words = parts.map((part) => part.replace(/\s/g, "_"));
    this.#partsByItem.set(item, new Set([...(this.#partsByItem.get(item) ?? []), ...words]));
  }

  has(item: string): boolean {
    return this.#partsByItem.has(item);
  }

  /** The lines for all items and parts that `other` lacks. */
  missingIn(other: Interface): string[] {
    const lines: string[] = [];
    for (const [item, parts] of this.#partsByItem) {
      const present = other.#partsByItem.get(item);
      const missing = [...parts].filter((part) => present?.has(part) !== true).sort();
      if (present === undefined || missing.length > 0) lines.push(`${item}\t${missing.join(" ")}`.trimEnd());
    }
    return lines.sort();
  }
}

/** The commits of the releases that have a record. */
export function recordedReleases(): string[] {
  return readdirSync(RECORDS)
    .filter((name) => name.endsWith(".txt"))
    .map((name) => basename(name, ".txt"));
}
