/**
 * Carries finished files away with a command, as PostgreSQL's `archive_command` does.
 *
 * `carried.txt` has the names of the files that were carried. Everything else that is finished is pending, so nothing is forgotten when a command
 * fails or the process is killed; a file can be carried twice. After the other files the list itself is carried, so that a new machine can get
 * everything back.
 *
 * The open segment and its times are carried as partial copies (`partial-names.ts`). The list names only the newest copy, until the file is finished.
 */
import { utf8FromText } from "../../base/binary/text.js";
import { joinPath, type Disk } from "../../base/platform/disk.js";
import { publishFile } from "../../base/platform/publish.js";
import { listSegments, parseSegmentName } from "../../storage/wal/index.js";
import {
  CARRIED_FILE,
  listSnapshots,
  listTimes,
  parseSnapshotName,
  PARTIAL_FOLDER,
  segmentOfTimes,
  SNAPSHOTS_FOLDER,
  TIMES_FOLDER,
  timesName,
  UNFINISHED,
  WAL_FOLDER,
  maybeReadText,
} from "./layout.js";
import { copyOpenSegment, copyOpenTimes, removePartials } from "./partial-copy.js";
import { finishedName, nextPartialName, withCarried } from "./partial-names.js";
import type { Throttle } from "./throttle.js";

/** Runs the command for a file. @param path relative to the archive's folder. Rejects when the command fails */
export type RunCommand = (path: string, name: string) => Promise<void>;

/** The path of a file in the archive, by its name. */
export function pathInArchive(name: string): string {
  if (name === CARRIED_FILE) return name;
  if (parseSnapshotName(name) !== undefined) return joinPath(SNAPSHOTS_FOLDER, name);
  return joinPath(segmentOfTimes(name) === undefined ? WAL_FOLDER : TIMES_FOLDER, name);
}

/** Whether a line of the list is a name that an archiver carries. No other line may become a part of a path or a command. */
export function isCarriedName(name: string): boolean {
  const finished = finishedName(name);
  return (parseSnapshotName(name) ?? parseSegmentName(finished) ?? segmentOfTimes(finished)) !== undefined;
}

/** Reads the lines of a list of carried files, oldest first, unchecked; none if there is no list. */
export async function readListLines(disk: Disk, path: string): Promise<string[]> {
  return (await maybeReadText(disk, path))?.split("\n") ?? [];
}

export class Carrier {
  readonly #disk: Disk;
  readonly #archive: string;
  readonly #run: RunCommand;
  #carried: Set<string>;
  /** Whether the carried copy of the list lacks a name. */
  #isListOld = true;

  private constructor(disk: Disk, archive: string, run: RunCommand, carried: Set<string>) {
    this.#disk = disk;
    this.#archive = archive;
    this.#run = run;
    this.#carried = carried;
  }

  static async open(disk: Disk, archive: string, run: RunCommand): Promise<Carrier> {
    // Other lines are dropped, so that the next list is valid. At worst a file is carried again.
    const names = (await readListLines(disk, joinPath(archive, CARRIED_FILE))).filter(isCarriedName);
    return new Carrier(disk, archive, run, new Set(names));
  }

  has(name: string): boolean {
    return this.#carried.has(name);
  }

  /** The names of finished files that were not carried yet. Arrival times precede their segment, which may be removed once it was carried. */
  async pending(): Promise<string[]> {
    const segments = (await listSegments(this.#disk, joinPath(this.#archive, WAL_FOLDER))).slice(0, -1);
    const finished = new Set(segments.map(({ name }) => name));
    const times = (await listTimes(this.#disk, this.#archive)).filter(({ name }) => finished.has(name));
    const snapshots = await listSnapshots(this.#disk, this.#archive);
    return [...times.map(timesName), ...segments.map(({ name }) => name), ...snapshots.map(({ name }) => name)].filter(
      (name) => !this.#carried.has(name),
    );
  }

  /** Carries all pending files. @throws the command's error; the files before it are done */
  async carryAll(): Promise<void> {
    for (const name of await this.pending()) {
      await this.#run(pathInArchive(name), name);
      await this.#addToList([name]);
    }
    await this.#carryList();
  }

  /** Carries all pending files, then the open segment and its times as they are now. @throws the command's error */
  async carryAllAndOpen(throttle: Throttle): Promise<void> {
    const [disk, archive] = [this.#disk, this.#archive];
    const segment = (await listSegments(disk, joinPath(archive, WAL_FOLDER))).at(-1);
    await this.carryAll(); // all earlier segments, and a list that does not name the copies that are overwritten next
    if (segment === undefined || this.has(segment.name)) return; // it was finished meanwhile
    const times = nextPartialName(timesName(segment), this.#carried);
    const log = nextPartialName(segment.name, this.#carried);
    try {
      await copyOpenTimes(disk, archive, segment, times); // first, so that no time leads to an entry that the copy lacks
      await copyOpenSegment(disk, archive, segment, log, throttle);
      for (const name of [times, log]) await this.#run(joinPath(PARTIAL_FOLDER, name), name);
    } finally {
      await removePartials(disk, archive);
    }
    await this.#addToList([times, log]);
    await this.#carryList();
  }

  async #carryList(): Promise<void> {
    if (!this.#isListOld || this.#carried.size === 0) return;
    await this.#run(CARRIED_FILE, CARRIED_FILE);
    this.#isListOld = false;
  }

  async #addToList(names: readonly string[]): Promise<void> {
    const carried = names.reduce(withCarried, this.#carried);
    const path = joinPath(this.#archive, CARRIED_FILE);
    const text = utf8FromText([...carried].map((name) => `${name}\n`).join(""));
    await publishFile(this.#disk, path + UNFINISHED, path, (file) => file.write([text], 0));
    this.#carried = carried;
    this.#isListOld = true;
  }
}
