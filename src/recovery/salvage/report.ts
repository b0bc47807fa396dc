/**
 * A salvage makes a new database from a damaged `db` (`salvage.ts`). Its report says what it finds,
 * and what it loses. These types are plain data, and `--json` prints them, so the names of their
 * fields are public (docs/reference/json.md).
 */
import type { PageDamage } from "./file/root.ts";

/**
 * What may be wrong with a key after a salvage, the worst fate first:
 *
 * - `lost`: the key is missing, and may have existed.
 * - `unverified`: the value is from a damaged page, or from a request whose outcome or revision is
 *   unknown.
 * - `stale`: the key may have been changed or deleted in a lost revision.
 * - `revived`: the key is from an older copy, and may have been changed or deleted since.
 * - `renumbered`: the value is right, but the version and the revisions may be wrong.
 * - `history`: the key is right, but an earlier version is lost.
 */
export const FATES = ["lost", "unverified", "stale", "revived", "renumbered", "history"] as const;
export type Fate = (typeof FATES)[number];

/** A key that may be wrong in the new database. */
export interface KeyLoss {
  readonly key: Uint8Array;
  readonly fate: Fate;
  /** The key's mod revision in the new database, or null if the key is missing there. */
  readonly revision: number | null;
}

/** The main revisions `[low, high]`, some of whose changes may be missing. */
export interface LostRevisions {
  readonly low: number;
  readonly high: number;
  /**
   * Whether the log shows which keys these revisions can have changed. If it does not, a key that
   * was last written in them may be lost without being listed.
   */
  readonly areKeysNamed: boolean;
  /**
   * Set if the newest rows are lost, and no log shows the last revision. `high` is then only an
   * upper bound.
   */
  readonly isOpenEnded?: true;
}

/** A loss in a bucket other than `key`. A loss that belongs to no single bucket names `meta`. */
export interface TableLoss {
  readonly bucket: string;
  /** Sentences that say what is lost, and what replaces it. */
  readonly text: string;
}

/** All ways in which the new database may differ from the file before it was damaged. */
export interface SalvageLoss {
  readonly revisions: readonly LostRevisions[];
  /** The number of keys with each fate. */
  readonly counts: Readonly<Record<Fate, number>>;
  /** The keys with a fate, the worst fate first. There are at most `LISTED_KEYS_MAX`. */
  readonly keys: readonly KeyLoss[];
  readonly tables: readonly TableLoss[];
  /** Set if an unknown page may be wrong. Keys that are not listed may then be wrong, too. */
  readonly isUnbounded?: true;
  /** Whether authentication is off in the new database, although it was on, or may have been. */
  readonly opensAccess: boolean;
  /**
   * The new compact revision, or null if the salvage does not raise it. An incomplete history is
   * marked as compacted, so that a watch fails instead of missing changes.
   */
  readonly compactedAt: number | null;
}

/** The most keys in a report. `Salvage.writeKeyList` writes the complete list. */
export const LISTED_KEYS_MAX = 10_000;

/**
 * Where a salvage takes its rows from if the sum of the file's page checksums is wrong. A wrong sum
 * proves that the disk has lost a write, but does not show which page has kept its old content. So
 * neither basis is always better:
 *
 * - `tree`: the rows are from the tree, whose gaps are filled. But an old page at the position of a
 *   branch can hide many keys.
 * - `pages`: the rows are from all pages. But free pages bring deleted keys back.
 */
export type Basis = "tree" | "pages";

export interface SalvageReport {
  /** The basis of this salvage. It is set only if there was a choice. */
  readonly basis?: Basis;
  readonly damage: readonly PageDamage[];
  /** The index of the last log entry that the new database has applied, or 0 if it is unknown. */
  readonly index: number;
  /** The number of keys in the new database. Null with a `base`, whose replay has not run yet. */
  readonly keyCount: number | null;
  /** The numbers of rows that were missing in the tree, by where they were found. */
  readonly found: { readonly inPages: number; readonly inLog: number };
  /**
   * The path of the source to which the log is applied, so that nothing of the damaged file is
   * needed. Null if the new database is made from the damaged file.
   */
  readonly base: string | null;
  /** Null if the new database has the content that the file had before it was damaged. */
  readonly loss: SalvageLoss | null;
}
