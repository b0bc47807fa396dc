/** Reads the metrics of an endpoint for `check datascale`, with etcdctl's errors. */
import { fetchPage } from "../../../client/http-page.ts";
import type { ClientTls } from "../../../client/secure-credentials.ts";

/**
 * Returns the text of an endpoint's page `/metrics`.
 *
 * @param endpoint as in `--endpoints`. Without a scheme, the page is read without TLS
 * @throws Error whose message begins like etcdctl's
 */
export async function fetchMetrics(endpoint: string, tls: ClientTls | undefined): Promise<string> {
  const url = /^https?:/.test(endpoint) ? endpoint : `http://${endpoint}`;
  const options = tls === undefined ? {} : { tls };
  const neverAborted = new AbortController().signal;
  try {
    const page = await fetchPage(url, "/metrics", options, neverAborted);
    return page.text;
  } catch (cause) {
    const quotedUrl = JSON.stringify(`${url}/metrics`);
    throw new Error(`fetch error: Get ${quotedUrl}: ${(cause as Error).message}`, { cause });
  }
}
