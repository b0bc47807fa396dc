/**
 * A log does not record whether a request has succeeded, so `walnut log` and `walnut history` work
 * that out (`infer-outcomes.ts`). A mark says what is known about the outcome of one request. This
 * file defines the marks, stores them at one byte per entry, and turns them into words and JSON.
 */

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

const REJECTED_PREFIX = "rejected:";

/** Marks are stored in pages for this many entries, since a log may begin at any index. */
const PAGE_ENTRIES = 65_536;

export type Mark =
  /** Nothing is known. */
  | "unknown"
  /**
   * No permission and no alarm rejected the request. It may still have failed because of a key, a
   * lease or a revision.
   */
  | "admitted"
  /** A transaction was applied, but it is not known which branch it took. */
  | "accepted"
  /** A transaction was applied, and its compares held. */
  | "then"
  /** A transaction was applied, and its compares did not hold. */
  | "else"
  /** A request that is no transaction was applied. */
  | "applied"
  /** The request is of a kind that is never rejected. */
  | "unconditional"
  /** The request was rejected, with the error code after the colon. */
  | `rejected:${string}`;

export function isRejected(mark: Mark): boolean {
  return mark.startsWith(REJECTED_PREFIX);
}

/** Returns the code of the error, if the mark is a rejection. */
export function maybeRejectionOf(mark: Mark): string | undefined {
  return isRejected(mark) ? mark.slice(REJECTED_PREFIX.length) : undefined;
}

/** Whether a mark leaves a question open, which a replay could answer. */
export function isOpen(mark: Mark): boolean {
  return mark === "unknown" || mark === "admitted" || mark === "accepted";
}

/** The fields with which a JSON line shows a mark. */
export interface Outcome {
  readonly outcome: "applied" | "rejected" | "unknown";
  /** The code of the error, for a rejected request. */
  readonly error?: string;
  /** Whether the conditions of a transaction were met. It is missing if that is not known. */
  readonly succeeded?: boolean;
}

export function outcomeOf(mark: Mark): Outcome {
  if (mark === "then" || mark === "else") return { outcome: "applied", succeeded: mark === "then" };
  if (mark === "applied" || mark === "unconditional" || mark === "accepted") {
    return { outcome: "applied" };
  }
  return isRejected(mark) ? { outcome: "rejected", error: codeOf(mark) } : { outcome: "unknown" };
}

/**
 * Returns a mark in words. The text is empty if the request did what its line says.
 *
 * @param isBranchShown whether the line shows the conditions and both branches of a transaction
 */
export function markText(mark: Mark, isBranchShown = false): string {
  if (mark === "applied" || mark === "unconditional") return "";
  if (mark === "then") return isBranchShown ? "conditions met" : "";
  if (mark === "else") return "conditions not met";
  if (mark === "accepted") return "unknown whether the conditions were met";
  if (!isRejected(mark)) return "outcome unknown";
  const code = codeOf(mark);
  return `rejected: ${REASONS[code] ?? code}`;
}

function codeOf(rejection: Mark): string {
  return rejection.slice(REJECTED_PREFIX.length);
}

/** Stores marks by the indexes of their entries. An entry without a mark is `unknown`. */
export class Marks {
  /** The distinct marks so far. Each byte of a page is a position in this list. */
  readonly #distinctMarks: Mark[] = ["unknown", "applied"];
  readonly #pages = new Map<number, Uint8Array>();

  of(index: number): Mark {
    const page = this.#pages.get(Math.floor(index / PAGE_ENTRIES));
    return this.#distinctMarks[page?.[index % PAGE_ENTRIES] ?? 0]!;
  }

  /** Yields the indexes of the entries whose mark is not `unknown`, in ascending order. */
  *indexes(): Generator<number> {
    const sortedPages = [...this.#pages].sort(([a], [b]) => a - b);
    for (const [pageNumber, page] of sortedPages) {
      for (let offset = 0; offset < PAGE_ENTRIES; offset++) {
        if (page[offset] !== 0) yield pageNumber * PAGE_ENTRIES + offset;
      }
    }
  }

  set(index: number, mark: Mark): void {
    const pageNumber = Math.floor(index / PAGE_ENTRIES);
    let page = this.#pages.get(pageNumber);
    if (page === undefined) {
      page = new Uint8Array(PAGE_ENTRIES);
      this.#pages.set(pageNumber, page);
    }

    let position = this.#distinctMarks.indexOf(mark);
    if (position < 0) {
      position = this.#distinctMarks.length;
      this.#distinctMarks.push(mark);
    }
    page[index % PAGE_ENTRIES] = position;
  }
}
