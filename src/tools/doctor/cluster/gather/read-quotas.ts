/** Reads the quotas of one member, for `walnut sizes`. */
import type { QuotaPage } from "../../../../base/reports/quota-page.js";
import type { ClientOptions } from "../../../../client/index.js";
import { EndpointProbe } from "./endpoint-probe.js";
import { logIn } from "./log-in.js";

/** Null if the member has none, or does not show them. @throws LoginError */
export async function readQuotas(endpoint: string, given: Omit<ClientOptions, "endpoints">): Promise<QuotaPage | null> {
  const { options } = await logIn({ ...given, endpoints: [endpoint] });
  const probe = new EndpointProbe(endpoint, options);
  try {
    return await probe.quotas();
  } finally {
    probe.close();
  }
}
