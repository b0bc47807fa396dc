/** A log on a simulated disk, and a copier that archives it. */
import type { Entry } from "../../../base/proto/raft.js";
import { ORIGIN, WalFixture } from "../../../storage/wal/testing/fixture.js";
import { readWal, type SnapshotPoint } from "../../../storage/wal/index.js";
import { LogCopier, type CopierOptions } from "../log-copier.js";
import { Throttle } from "../throttle.js";

export const ARCHIVE = "/data/archive";
const NO_LIMIT = Number.MAX_SAFE_INTEGER;

export class ArchiveFixture extends WalFixture {
  readonly gaps: [low: number, high: number][] = [];
  readonly finished: string[] = [];

  /** Creates the folders, which an archiver does at its start. */
  async makeFolders(): Promise<void> {
    for (const folder of ["", "/wal", "/times", "/snapshots"]) {
      await this.disk.makeFolder(ARCHIVE + folder);
      await this.disk.syncFolder(ARCHIVE);
    }
    await this.disk.syncFolder("/data");
  }

  copier(): LogCopier {
    const options: CopierOptions = {
      disk: this.disk,
      clock: this.clock,
      source: "/data/wal",
      archive: ARCHIVE,
      throttle: new Throttle(this.clock, NO_LIMIT),
      observer: {
        onIdentity: () => Promise.resolve(),
        onGap: (low, high) => {
          this.gaps.push([low, high]);
          return Promise.resolve();
        },
        onFinished: ({ name }) => void this.finished.push(name),
        onCopied: () => undefined,
      },
    };
    return new LogCopier(options);
  }

  /** Copies what is new, in a process of its own. */
  async copyOnce(): Promise<void> {
    const copier = this.copier();
    try {
      await copier.copyNew();
    } finally {
      await copier.close();
    }
  }

  /** The indexes of the archived entries after a snapshot. */
  async archived(at: SnapshotPoint = ORIGIN): Promise<number[]> {
    return (await this.#read(at)).map(({ index }) => index);
  }

  /** Index and term of each archived entry. */
  async archivedTerms(): Promise<string[]> {
    return (await this.#read(ORIGIN)).map(({ index, term }) => `${index}/${term}`);
  }

  /** Reads the archive as strictly as a server reads its log. */
  async #read(at: SnapshotPoint): Promise<Entry[]> {
    const { entries, damagedTail } = await readWal(this, `${ARCHIVE}/wal`, at);
    if (damagedTail !== undefined) throw new Error(damagedTail.summary);
    return entries;
  }
}

/** The numbers from `low` to `high`, both included. */
export function numbers(low: number, high: number): number[] {
  return Array.from({ length: high - low + 1 }, (_, i) => low + i);
}
