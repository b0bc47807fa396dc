/**
 * An entry of the log is a request, and not its result. This file defines what a reader knows about
 * that result, and puts it into words.
 *
 * Each statement is right or open, and never a guess. An open statement is undefined, and so is an
 * open element of a list. A list may also end early, so an empty list can mean that nothing is
 * known.
 */
import type { Outcome } from "../../../storage/outcomes/outcome.ts";

/** Statements about what an entry did. They mean the same as in `storage/outcomes/outcome.ts`. */
export interface Statements {
  /** A transaction whose conditions were not met is `applied`, too. */
  readonly verdict: "applied" | "rejected" | "unknown";
  /** The code of the error, for a rejected request. */
  readonly rejection: string | undefined;
  /** Whether the conditions were met, for each transaction that ran, in the order of execution. */
  readonly branches: readonly (boolean | undefined)[];
  /**
   * The number of keys that each write found, for the writes that ran, in order. A put has 0 if it
   * created its key, and otherwise 1. A deletion or a revocation has the number of deleted keys.
   */
  readonly foundCounts: readonly (number | undefined)[];
  /** All keys that the deletions of ranges or the revocation of a lease deleted. */
  readonly deletedKeys: readonly Uint8Array[] | undefined;
  /** Whether the entry changed keys, and so made a revision. */
  readonly hasChanges: boolean | undefined;
  /** The store's revision after the entry. */
  readonly revision: number | undefined;
}

export interface KnownOutcome extends Statements {
  /** The lowest and the highest possible revision after the entry, where that is open. */
  readonly revisionBounds?: readonly [low: number, high: number] | undefined;
  /**
   * What is only likely, where the statements above are open. It may be wrong, so whoever shows it
   * must show the doubt, too.
   */
  readonly presumed?: Statements | undefined;
}

/** The outcome of an entry about which nothing is known. */
export const OPEN_OUTCOME: KnownOutcome = {
  verdict: "unknown",
  rejection: undefined,
  branches: [],
  foundCounts: [],
  deletedKeys: undefined,
  hasChanges: undefined,
  revision: undefined,
};

/** The words for a rejection, by the code of its error. */
const REASONS: Readonly<Record<string, string>> = {
  AUTH_PERMISSION_DENIED: "permission denied",
  AUTH_OLD_REVISION: "users or roles changed after the caller was authenticated",
  AUTH_USER_EMPTY: "the user name is missing",
  AUTH_USER_EXISTS: "the user already exists",
  AUTH_USER_NOT_FOUND: "user not found",
  AUTH_ROLE_EMPTY: "the role name is missing",
  AUTH_ROLE_EXISTS: "the role already exists",
  AUTH_ROLE_NOT_FOUND: "role not found",
  AUTH_ROLE_NOT_GRANTED: "the user does not have the role",
  AUTH_PERMISSION_NOT_GRANTED: "the role does not have the permission",
  AUTH_ROOT_USER_MISSING: "the user root does not exist",
  AUTH_ROOT_ROLE_MISSING: "the user root does not have the role root",
  AUTH_MANAGEMENT_INVALID: "invalid change of users or roles",
  AUTH_NOT_ENABLED: "authentication is not enabled",
  AUTH_FAILED: "authentication failed",
  KEY_NOT_FOUND: "key not found",
  LEASE_EXISTS: "the lease already exists",
  LEASE_NOT_FOUND: "lease not found",
  LEASE_TTL_TOO_LARGE: "the TTL is too large",
  MVCC_COMPACTED: "the revision is already compacted",
  MVCC_FUTURE_REVISION: "the revision is in the future",
  SERVER_NO_SPACE: "the alarm NOSPACE was active",
  SERVER_CORRUPT: "the alarm CORRUPT was active",
  MEMBER_EXISTS: "the member already exists",
  MEMBER_ID_REMOVED: "the member was removed",
  MEMBER_NOT_FOUND: "member not found",
  MEMBER_NOT_LEARNER: "the member is not a learner",
  MEMBER_PEER_URL_EXISTS: "another member has the peer URL",
};

/** Returns what is known of an entry whose outcome a member or a replay has reported. */
export function knownOutcomeOf(outcome: Outcome): KnownOutcome {
  const { rejection, branches, foundCounts, deletedKeys, hasChanges, revision } = outcome;
  const verdict = rejection === undefined ? "applied" : "rejected";
  return { verdict, rejection, branches, foundCounts, deletedKeys, hasChanges, revision };
}

/** Returns the revision that an entry has made, or undefined if it made none or that is open. */
export function madeRevision({ hasChanges, revision }: Statements): number | undefined {
  return hasChanges === true ? revision : undefined;
}

/** Returns a text such as `rejected: permission denied`. */
export function rejectionText({ rejection }: Statements): string {
  return rejection === undefined ? "rejected" : `rejected: ${REASONS[rejection] ?? rejection}`;
}

/** The fields with which a JSON line shows an outcome. */
export interface OutcomeJson {
  readonly outcome: Statements["verdict"];
  /** The code of the error, for a rejected request. */
  readonly error: string | undefined;
  /** Whether the conditions of a transaction were met. */
  readonly succeeded: boolean | undefined;
}

export function outcomeJson({ verdict, rejection, branches }: Statements): OutcomeJson {
  const succeeded = verdict === "applied" ? branches[0] : undefined;
  return { outcome: verdict, error: rejection, succeeded };
}
