/** Asks one member for its report of who uses it. */
import { fieldsOf, maybeJson } from "../../base/input/json.ts";
import { fetchPage } from "../../client/http-page.ts";
import type { ClientOptions } from "../../client/client.ts";
import { USAGE_PATH, USAGE_TABLES, type UsagePage } from "../../server/usage/report.ts";
import { reasonOf, timeoutSignal } from "../doctor/cluster/gather/endpoint-probe.ts";

/** `none`: the server keeps no report, as etcd. `mayNeedLogin`: the token is missing or has expired. */
export type ReportAnswer =
  | { readonly kind: "report"; readonly page: UsagePage }
  | { readonly kind: "none" }
  | { readonly kind: "failed"; readonly problem: string; readonly mayNeedLogin: boolean };

const NEEDS_ROOT = "authentication is on: give --user with a user that has the role root";

/** Never rejects, and takes one timeout at most. @param options with a token, if one is needed */
export async function readReport(
  endpoint: string,
  options: ClientOptions,
  seconds: number,
): Promise<ReportAnswer> {
  const failed = (problem: string, mayNeedLogin = false): ReportAnswer => ({
    kind: "failed",
    problem,
    mayNeedLogin,
  });
  const headers = options.token ? { authorization: options.token } : {};
  try {
    const path = `${USAGE_PATH}?seconds=${seconds}`;
    const { status, text } = await fetchPage(
      endpoint,
      path,
      options,
      timeoutSignal(options.callTimeoutMs),
      headers,
    );
    if (status === 404) return { kind: "none" };
    if (status === 401 || status === 403) {
      return failed(`${NEEDS_ROOT} (${text.trim().slice(0, 100)})`, status === 401);
    }
    const page = maybeJson(text);
    return isUsagePage(page)
      ? { kind: "report", page }
      : failed(`${USAGE_PATH} has no report (HTTP status ${status})`);
  } catch (error) {
    return failed(reasonOf(error));
  }
}

function isUsagePage(page: unknown): page is UsagePage {
  const fields = fieldsOf(page);
  const hasLists = [...USAGE_TABLES, "slowest"].every((name) => Array.isArray(fields[name]));
  return (
    hasLists &&
    typeof fields["seconds"] === "number" &&
    typeof fieldsOf(fields["member"])["id"] === "string"
  );
}
