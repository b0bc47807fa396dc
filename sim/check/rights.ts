/**
 * Checks that no client read or wrote anything without permission, given users and roles that are
 * as new as guaranteed (docs/operate/tls.md#add-users).
 *
 * - a read was allowed by the users and roles at some time between its call and its response: those
 *   that the member had applied, and for a linearizable read, all that were committed before;
 * - a denied one was not allowed at some time of that kind;
 * - a token was valid at such a time: it ends when its user is deleted or gets a new password, and
 *   when authentication is disabled.
 *
 * Permissions for writes are determined by the log, and checked there (`state-machine.ts`).
 */
import { needsOf, type AuthState } from "./auth-model.ts";
import { isRead, type KeyValueRequest } from "./history.ts";

export interface RightsCall {
  readonly client: string;
  readonly member: string;
  /** "" for requests without a user. */
  readonly user: string;
  /** Index of the entry that created the token; 0 for none. */
  readonly tokenIndex: number;
  /** The request that is checked. A watch is a read of its keys. */
  readonly request: KeyValueRequest;
  /**
   * The member's applied index at the call or, for a linearizable request, the last index that was
   * known to be committed.
   */
  readonly appliedBefore: number;
  readonly committedBefore: number;
  /** Undefined until there is a response. */
  verdict: "allowed" | "denied" | "no user" | undefined;
  /** The member's applied index at the response. */
  appliedAfter: number;
}

export interface RightsViolation {
  readonly rule: "rights-are-current" | "token-ends-with-its-user";
  readonly detail: string;
}

export interface AuthHistory {
  readonly index: number;
  authAt(index: number): AuthState;
  authBetween(from: number, to: number): readonly AuthState[];
}

export function checkRights(calls: readonly RightsCall[], history: AuthHistory): RightsViolation[] {
  return calls.flatMap((call) => check(call, history) ?? []);
}

function check(call: RightsCall, history: AuthHistory): RightsViolation | undefined {
  const { verdict, user, request } = call;
  if (verdict === undefined) return undefined;
  // An entry that is being applied may already be visible. It is committed, so to a client it took
  // effect before the response.
  const to = Math.min(call.appliedAfter + 1, history.index);
  const known = history.authBetween(Math.min(call.appliedBefore, to), to);
  const who = `${call.client}, ${user === "" ? "without a user" : `as user ${user}`}, sent a ${request.kind} request to ${call.member}`;
  if (user !== "" && verdict !== "no user") {
    const { changes } = history.authAt(Math.min(call.tokenIndex, history.index));
    if (!known.some((state) => !state.isEnabled || state.isGood(user, changes))) {
      return {
        rule: "token-ends-with-its-user",
        detail: `${who} with a token of entry ${call.tokenIndex}, which had become invalid before ${call.appliedBefore}`,
      };
    }
  }
  if (!isRead(request)) return undefined;
  const states = history.authBetween(
    Math.min(Math.max(call.appliedBefore, call.committedBefore), to),
    to,
  );
  const needs = needsOf(request, () => []);
  const may = (state: AuthState): boolean =>
    !state.isEnabled ||
    (user !== "" && needs.every(({ access, span }) => state.may(access, user, span)));
  if (verdict === "allowed" && !states.some(may)) {
    const text = `${who} ${JSON.stringify(needs.map(({ span }) => span))}, without permission: ${revisions(states)}`;
    return { rule: "rights-are-current", detail: text };
  }
  if (verdict === "denied" && states.every(may)) {
    return {
      rule: "rights-are-current",
      detail: `${who} and was denied, despite the permission: ${revisions(states)}`,
    };
  }
  return undefined;
}

function revisions(states: readonly AuthState[]): string {
  return `auth revision ${states.map(({ revision }) => revision).join(", ")}`;
}
