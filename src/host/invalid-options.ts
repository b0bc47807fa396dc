/** The one error with which all of the host's checks reject an option. */
import { MemberError } from "../server/member/errors.ts";

/**
 * Rejects the options of a start.
 *
 * @param detail says which option is wrong, and how to correct it
 * @throws MemberError `OPTIONS_INVALID`
 */
export function throwInvalidOptions(detail: string): never {
  throw new MemberError("OPTIONS_INVALID", detail);
}
