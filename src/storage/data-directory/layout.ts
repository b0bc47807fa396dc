/**
 * Where the files of a data directory are. The server and every command ask this module, so that
 * they all agree on the paths. The layout is etcd's (its package `datadir`):
 *
 *     DIR/member/wal/*.wal        the segments of the log; `--wal-dir` moves this directory
 *     DIR/member/snap/db          the database
 *     DIR/member/snap/*.snap      a raft snapshot: the members at one index of the log
 *     DIR/member/snap/*.snap.db   a database that a leader has sent
 *
 * Walnut adds small files to `DIR/member`, which etcd ignores. This module owns the following
 * files. A _revision bump_ is a jump of the revision after a possible loss of writes. _Autopilot_
 * is Walnut's automatic management of a cluster (`autopilot/`).
 *
 *     autopilot.json              what autopilot remembers (`notesPathOf`)
 *     copy-of.json                the source of a copied cluster (`copy-origin.ts`)
 *     events.json                 the member's recent events (`server/member/incidents/events-file.ts`)
 *     outcomes/                   what each entry of the log did (`storage/outcomes/`)
 *     raise-revision              a revision bump that is still due (`revision-bumps.ts`)
 *     raises.json                 the revision bumps that were made (`revision-bumps.ts`)
 *
 * A file that only one other module uses is named there, such as the backup's `backup-*` files and
 * the marker of a damaged log (`server/member/start/damaged-end.ts`).
 *
 * This file only computes paths. `locate.ts` finds the layout around a path that a user names, and
 * `nearby.ts` searches for misplaced parts. `database-facts.ts` reads what a `db` says about
 * itself.
 */
import { baseName, joinPath, parentPath } from "../../base/platform/paths.ts";

/** The names of the directories inside a data directory, and of the database file. */
export const PART_NAMES = { member: "member", wal: "wal", snap: "snap", db: "db" } as const;
const OUTCOMES_NAME = "outcomes";

/** The paths of a data directory's parts, whether they exist or not. */
export interface Layout {
  readonly dataDir: string;
  readonly memberDir: string;
  readonly walDir: string;
  readonly snapDir: string;
  readonly dbPath: string;
  /** The record of outcomes. It stays in `member` even if the log has a directory of its own. */
  readonly outcomesDir: string;
}

/**
 * Returns the layout of a data directory.
 *
 * @param walDir a separate directory for the log (`--wal-dir`). The default is `member/wal`.
 */
export function layoutOf(dataDir: string, walDir?: string): Layout {
  return makeLayout(dataDir, joinPath(dataDir, PART_NAMES.member), walDir);
}

/**
 * Returns the layout around the directory that holds `wal` and `snap`. If that directory is a copy
 * with another name than `member`, it also counts as the `dataDir`.
 */
export function layoutOfMember(memberDir: string, walDir?: string): Layout {
  const hasUsualName = baseName(memberDir) === PART_NAMES.member;
  const dataDir = hasUsualName ? parentPath(memberDir) : memberDir;
  return makeLayout(dataDir, memberDir, walDir);
}

/**
 * Returns the path of the file in which autopilot keeps its notes about a member. A member without
 * autopilot has this file only after `--force-new-cluster`: the notes then record the flag, so that
 * a restart does not obey it again (`server/notes/force-flag.ts`).
 */
export function notesPathOf(dataDir: string): string {
  return joinPath(layoutOf(dataDir).memberDir, "autopilot.json");
}

/** Returns `DIR` for a path of the form `DIR/member/snap/db`, and undefined for any other path. */
export function dataDirOfDb(path: string): string | undefined {
  const dataDir = parentPath(parentPath(parentPath(path)));
  return layoutOf(dataDir).dbPath === path ? dataDir : undefined;
}

function makeLayout(
  dataDir: string,
  memberDir: string,
  walDir = joinPath(memberDir, PART_NAMES.wal),
): Layout {
  const snapDir = joinPath(memberDir, PART_NAMES.snap);
  const dbPath = joinPath(snapDir, PART_NAMES.db);
  const outcomesDir = joinPath(memberDir, OUTCOMES_NAME);
  return { dataDir, memberDir, walDir, snapDir, dbPath, outcomesDir };
}
