/** One case of the campaign: which directory, in which layout, and what happened to it. All of it follows from the seed and the number. */
import { chownSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "../../../src/base/testing/seeded-random.js";
import { copyTree } from "./files.js";
import { memberAt, strike } from "./kinds.js";
import { directoryOf, type Origin } from "./origins.js";

/** The user `nobody`, as whom a start runs that must not read the files of root. */
export const ORDINARY_USER = 65_534;
/** Cases in a row that concern the same member of a cluster, so that the others can keep running. */
const CASES_PER_MEMBER = 50;
/** One in so many directories is left as it is: the campaign itself must find no fault there. */
const HEALTHY_ONE_IN = 25;
const REMEMBERED_ONE_IN = 3;

/** What is known of a case before anything is copied. */
export interface Subject {
  readonly origin: Origin;
  /** Index of the member whose directory is damaged. */
  readonly member: number;
  /** Whether the leader of the other members remembers what this one has acknowledged. */
  readonly isRemembered: boolean;
}

/** A damaged directory, and the member it belongs to. */
export interface Case extends Subject {
  readonly number: number;
  /** Contains the directory and a separate log folder. */
  readonly folder: string;
  readonly dataDir: string;
  /** Set where the log has a folder of its own. */
  readonly walDir: string | undefined;
  /** The mishaps; none for a healthy directory. */
  readonly happened: readonly string[];
  /** Whether `db` may have wrong values that nobody can notice, because its pages have no checksums. */
  readonly isUnchecked: boolean;
  /** Whether the directory belongs to an ordinary user, who starts the member. */
  readonly isOwned: boolean;
}

/** Returns the directory that case `number` is about. */
export function subjectOf(origins: readonly Origin[], number: number): Subject {
  const origin = origins[number % origins.length]!;
  const { length } = origin.seats;
  const member = length - 1 - (Math.floor(number / CASES_PER_MEMBER) % Math.min(2, length));
  const isRemembered = length > 1 && Math.floor(number / origins.length) % REMEMBERED_ONE_IN === 0;
  return { origin, member, isRemembered };
}

/**
 * Copies a directory to `folder` and lets the mishaps happen.
 *
 * @param healthy the directory to copy; by default the recorded one
 */
export function makeCase(
  origins: readonly Origin[],
  seed: number,
  number: number,
  folder: string,
  healthy?: string,
): Case {
  const random = new SeededRandom(seed * 1_000_003 + number);
  const { origin, member, isRemembered } = subjectOf(origins, number);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const dataDir = join(folder, "data");
  copyTree(healthy ?? directoryOf(origin, "now", member), dataDir);
  const layout: string[] = [];
  if (random.oneIn(3) && deleteOldSegments(dataDir)) layout.push("old segments deleted");
  let { walDir } = memberAt(dataDir);
  const isSeparate = random.oneIn(6);
  if (isSeparate) {
    walDir = join(folder, "log");
    renameSync(memberAt(dataDir).walDir, walDir);
    layout.push("separate log folder");
  }
  let isOwned = false;
  const useOwner = (): void => {
    isOwned = process.getuid?.() === 0;
    if (isOwned) chownTree(folder);
  };
  const hasReceived = origin.seats.length > 1 && member === origin.seats.length - 1 && !isRemembered;
  const other = otherMember(origins, origin, member);
  const scene = {
    random,
    dataDir,
    walDir,
    backup: memberAt(directoryOf(origin, "backup", member)),
    other: memberAt(other),
    transfer: hasReceived
      ? {
          before: memberAt(directoryOf(origin, "backup", member)),
          after: memberAt(directoryOf(origin, "received", member)),
        }
      : undefined,
    useOwner,
  };
  const happened = random.oneIn(HEALTHY_ONE_IN) ? [] : strike(scene);
  return {
    number,
    origin,
    member,
    isRemembered,
    folder,
    dataDir,
    walDir: isSeparate ? walDir : undefined,
    happened: [...layout, ...happened],
    isUnchecked: happened.some((each) => isUnnoticeable(origin, each)),
    isOwned,
  };
}

const PAGE_BYTES = 4096;

/** etcd's pages have no checksums. Walnut's are at the end of the page: without it, a page looks like one that etcd has written. */
function isUnnoticeable(origin: Origin, happened: string): boolean {
  if (!happened.startsWith("db: ")) return false;
  if (origin.name.startsWith("etcd")) return true;
  const [, sectors, offset] = /(\d+) sectors zeroed at byte (\d+)/.exec(happened) ?? [];
  return offset !== undefined && (Number(offset) % PAGE_BYTES) + Number(sectors) * 512 >= PAGE_BYTES;
}

function otherMember(origins: readonly Origin[], origin: Origin, member: number): string {
  if (origin.seats.length > 1) return directoryOf(origin, "now", (member + 1) % origin.seats.length);
  const stranger = origins.find((each) => each !== origin && each.seats.length === 1) ?? origin;
  return directoryOf(stranger, "now", 0);
}

/** Deletes the segments that the newest snapshot has made unnecessary, as a running server does. Returns whether there were any. */
function deleteOldSegments(dataDir: string): boolean {
  const { walDir, snapDir } = memberAt(dataDir);
  const newest = readdirSync(snapDir)
    .filter((name) => name.endsWith(".snap"))
    .sort()
    .at(-1);
  if (newest === undefined) return false;
  const index = Number.parseInt(newest.split("-")[1]!, 16);
  const names = readdirSync(walDir)
    .filter((name) => name.endsWith(".wal"))
    .sort();
  const needed = names.findLastIndex((name) => Number.parseInt(name.split("-")[1]!, 16) < index);
  for (const name of names.slice(0, Math.max(0, needed))) rmSync(join(walDir, name));
  return needed > 0;
}

function chownTree(path: string): void {
  chownSync(path, ORDINARY_USER, ORDINARY_USER);
  for (const name of readdirSync(path, { recursive: true }).map(String)) {
    chownSync(join(path, name), ORDINARY_USER, ORDINARY_USER);
  }
}
