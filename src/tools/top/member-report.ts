/**
 * Fetches a member's usage report for `walnut top`. That is the JSON page `/walnut/usage`, which
 * says who causes the member's load.
 */
import { fieldsOf, maybeJson } from "../../base/input/json.ts";
import { fetchPage } from "../../client/http-page.ts";
import type { ClientOptions } from "../../client/client.ts";
import { USAGE_PATH, USAGE_TABLES, type UsagePage } from "../../server/usage/report.ts";
import { reasonOf, timeoutSignal } from "../../readers/cluster/probe/endpoint-probe.ts";

/** The outcome of a request for the report. */
export type ReportResponse =
  | { readonly kind: "report"; readonly page: UsagePage }
  /** The server has no such page. That is how etcd responds. */
  | { readonly kind: "none" }
  | {
      readonly kind: "failed";
      readonly problem: string;
      /** Whether the token was missing or has expired, so that a new login may help. */
      readonly mayNeedLogin: boolean;
    };

const NEEDS_ROOT = "authentication is on: give --user with a user that has the role root";

/**
 * Requests the report on the last `seconds`. It never rejects, and takes at most one call timeout.
 *
 * @param options Must have a token if authentication is enabled.
 */
export async function readReport(
  endpoint: string,
  options: ClientOptions,
  seconds: number,
): Promise<ReportResponse> {
  const path = `${USAGE_PATH}?seconds=${seconds}`;
  const headers = options.token ? { authorization: options.token } : {};
  try {
    const deadline = timeoutSignal(options.callTimeoutMs);
    const { status, text } = await fetchPage(endpoint, path, options, deadline, headers);
    return interpretResponse(status, text);
  } catch (error) {
    return { kind: "failed", problem: reasonOf(error), mayNeedLogin: false };
  }
}

function interpretResponse(status: number, body: string): ReportResponse {
  if (status === 404) return { kind: "none" };
  if (status === 401 || status === 403) {
    const problem = `${NEEDS_ROOT} (${body.trim().slice(0, 100)})`;
    return { kind: "failed", problem, mayNeedLogin: status === 401 };
  }

  const page = maybeJson(body);
  if (isUsagePage(page)) return { kind: "report", page };
  const problem = `${USAGE_PATH} has no report (HTTP status ${status})`;
  return { kind: "failed", problem, mayNeedLogin: false };
}

/** Checks only the outline of the JSON, which is enough to tell a report from another page. */
function isUsagePage(page: unknown): page is UsagePage {
  const fields = fieldsOf(page);
  const hasLists = [...USAGE_TABLES, "slowest"].every((name) => Array.isArray(fields[name]));
  return (
    hasLists &&
    typeof fields["seconds"] === "number" &&
    typeof fieldsOf(fields["member"])["id"] === "string"
  );
}
