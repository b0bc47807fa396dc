/**
 * The result of applying a request, as it is reported to the request's caller.
 *
 * An error during an entry is one of two things. A _rejection_, such as a missing lease, is a
 * normal outcome, after which the next entry is applied. If it prevents a change, it must be the
 * same on every member. A _failure_, such as a damaged page, concerns only this member, and stops
 * it: if it went on without the entry, its data would diverge.
 */
import { CodedError } from "../../../base/errors.ts";
import type { RequestId } from "../../../base/proto/request-id.ts";
import { MemberError } from "../errors.ts";

export type Outcome =
  | {
      readonly kind: "response";
      readonly response: unknown;
      /** Only a compaction has this promise. It resolves when the old revisions are deleted. */
      readonly finished?: Promise<void>;
    }
  | {
      readonly kind: "rejected";
      readonly error: CodedError<string>;
      /** Set if the request was applied all the same, because it only exceeded the quota. */
      readonly wasApplied?: true;
    };

/** Receives the outcomes from the applier. On a running member, this is `Proposals`. */
export interface OutcomeReceiver {
  /** Reports the outcome of a request, whether or not its caller waits on this member. */
  onOutcome(id: RequestId, outcome: Outcome): void;
  /**
   * Whether a caller waits for this request here. If not, the key-values of the response are not
   * read. Without this method, every request counts as awaited.
   */
  isAwaited?(id: RequestId): boolean;
}

/** An error is a rejection if its code has one of these prefixes, or is one of these codes. */
const REJECTION_PREFIXES = ["SERVER_", "LEASE_", "AUTH_"];
const REJECTION_CODES = ["MVCC_COMPACTED", "MVCC_FUTURE_REVISION", "KEY_NOT_FOUND"];

/** Converts a rejection into an outcome. Any other error is a failure, and is thrown again. */
export function rejectionOrThrow(error: unknown): Outcome {
  if (isRejection(error)) return { kind: "rejected", error };
  throw error;
}

function isRejection(error: unknown): error is CodedError<string> {
  if (!(error instanceof CodedError) || error instanceof MemberError) return false;
  const { code } = error as CodedError<string>;
  return (
    REJECTION_PREFIXES.some((prefix) => code.startsWith(prefix)) || REJECTION_CODES.includes(code)
  );
}
