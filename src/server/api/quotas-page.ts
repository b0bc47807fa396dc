/** The page `/walnut/quotas`, which reports the quotas on key prefixes and their use, as JSON. */
import type { MemberServices } from "../member/services.ts";
import { onlyGet } from "./http.ts";
import { rejectionUnlessRoot } from "./root-only.ts";
import type { PageHandler } from "./strangers.ts";

/**
 * Creates the handler of the page. The page shows prefixes of keys, so it needs the role root while
 * authentication is enabled.
 */
export function quotasPage(
  access: MemberServices["access"],
  quotas: NonNullable<MemberServices["quotas"]>,
): PageHandler {
  return onlyGet(async (request, isStranger: boolean) => {
    const rejection = await rejectionUnlessRoot(access, request, isStranger);
    if (rejection !== undefined) return rejection;
    return {
      status: 200,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(quotas.report()),
    };
  });
}
