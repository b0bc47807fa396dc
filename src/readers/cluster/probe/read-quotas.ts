/**
 * Reads the prefix quotas of one member, for `walnut sizes`. A prefix quota limits the bytes under
 * one key prefix (docs/operate/prefix-quotas.md).
 */
import type { QuotaPage } from "../../../server/reports/quota-page.ts";
import type { ClientOptions } from "../../../client/client.ts";
import { EndpointProbe } from "./endpoint-probe.ts";
import { logIn } from "./log-in.ts";

/**
 * Returns the member's JSON report on its quotas, or null if it has none, or does not show it to
 * the user.
 *
 * @throws LoginError for a wrong name or password
 */
export async function readQuotas(
  endpoint: string,
  options: Omit<ClientOptions, "endpoints">,
): Promise<QuotaPage | null> {
  const login = await logIn({ ...options, endpoints: [endpoint] });
  using probe = new EndpointProbe(endpoint, login.options);
  return await probe.quotas();
}
