/** Errors of locks and elections. `api/errors.ts` has the texts that clients get for them. */
import { CodedError } from "../../base/errors.ts";

export type ConcurrencyErrorCode =
  /** The key of a Lock call was deleted while the call waited, for example with its lease. */
  | "LOCK_SESSION_EXPIRED"
  /** The candidate's key no longer exists, or was deleted and created again. */
  | "ELECTION_NOT_LEADER"
  /** The election has no candidate. */
  | "ELECTION_NO_LEADER"
  /** The request lacks its field `leader`. */
  | "ELECTION_LEADER_MISSING"
  /** The member has rejected the watcher that the call needs. The error's `cause` says why. */
  | "WATCH_REFUSED";

export class ConcurrencyError extends CodedError<ConcurrencyErrorCode> {
  override readonly name = "ConcurrencyError";
}
