/**
 * The commands `endpoint status`, `endpoint hashkv` and `endpoint health`, with etcdctl's output
 * and errors. Each asks every endpoint separately. An endpoint that fails makes the command fail,
 * but only after the results of the other endpoints are printed.
 */
import { formatDuration } from "../../../base/go/go-values.ts";
import { describeError } from "../../../base/errors.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { AlarmRequest } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Client } from "../../../client/client.ts";
import { RpcError } from "../../../client/errors.ts";
import type { CommandContext, Run } from "../../command/command.ts";
import { CommandFailure, describeCallError, ExitCode, rejectArguments } from "../../io/failure.ts";
import { type Globals, openClient } from "../../connection/global-flags.ts";
import { alarmName } from "../../print/responses/enum-names.ts";
import type { EndpointHealth } from "../../print/responses/printer.ts";
import type { AtEndpoint } from "../../print/responses/rows.ts";

export const endpointStatus: Run<{ cluster?: boolean }> = async (context, args, { cluster }) => {
  rejectArguments(
    args,
    "endpoint status command accepts no arguments: name the members with --endpoints",
  );
  const { results, lastError } = await askEachEndpoint(context, cluster, "status", (endpoint) =>
    context.client.status(endpoint),
  );
  context.printer.endpointStatus(results);
  if (lastError !== undefined) {
    throw new CommandFailure(ExitCode.error, describeError(lastError), {
      isReported: true,
      cause: lastError,
    });
  }
};

export const endpointHashKv: Run<{ cluster?: boolean; rev: number }> = async (
  context,
  args,
  { cluster, rev },
) => {
  rejectArguments(
    args,
    "endpoint hashkv command accepts no arguments: name the members with --endpoints",
  );
  const { results, lastError } = await askEachEndpoint(context, cluster, "hash", (endpoint) =>
    context.client.hashKv(endpoint, rev),
  );
  context.printer.endpointHashKv(results);
  if (lastError !== undefined) throw lastError;
};

export const endpointHealth: Run<{ cluster?: boolean }> = async (context, args, { cluster }) => {
  rejectArguments(
    args,
    "endpoint health command accepts no arguments: name the members with --endpoints",
  );
  const endpoints = await selectEndpoints(context, cluster);
  const results = await Promise.all(
    endpoints.map((endpoint) => checkHealth(context.globals, endpoint)),
  );
  context.printer.endpointHealth(results);
  const advice = "the lines above show which endpoint is unhealthy, and why";
  if (results.some(({ error }) => error !== "")) {
    throw new CommandFailure(ExitCode.error, "unhealthy cluster", { advice });
  }
};

/**
 * Returns the endpoints to ask: those of `--endpoints`, or with `--cluster` the client URLs of all
 * members.
 */
export async function selectEndpoints(
  { globals, client }: CommandContext,
  cluster: boolean | undefined,
): Promise<readonly string[]> {
  if (cluster !== true) return globals.endpoints;
  try {
    const { members } = await client.memberList(true);
    return members.flatMap(({ clientURLs }) => clientURLs);
  } catch (cause) {
    const detail = `failed to fetch endpoints from etcd cluster member list: ${describeCallError(cause)}`;
    throw new CommandFailure(ExitCode.error, detail, { cause });
  }
}

/**
 * Asks one endpoint after the other. Prints each error, and returns the last error with the
 * responses.
 *
 * @param subject names what is asked for, in the error messages
 */
async function askEachEndpoint<Response>(
  context: CommandContext,
  cluster: boolean | undefined,
  subject: string,
  ask: (endpoint: string) => Promise<Response>,
): Promise<{ results: AtEndpoint<Response>[]; lastError: Error | undefined }> {
  const results: AtEndpoint<Response>[] = [];
  let lastError: Error | undefined;
  for (const endpoint of await selectEndpoints(context, cluster)) {
    try {
      results.push({ endpoint, response: await ask(endpoint) });
    } catch (error) {
      lastError = error instanceof Error ? error : new Error(String(error));
      context.io.err(
        `Failed to get the ${subject} of endpoint ${endpoint} (${describeCallError(error)})\n`,
      );
    }
  }
  return { results, lastError };
}

/**
 * Checks one endpoint, through a client of its own. The endpoint is healthy if it serves a
 * linearizable read, and the cluster has no alarm.
 */
async function checkHealth(globals: Globals, endpoint: string): Promise<EndpointHealth> {
  const client = openClient(globals, [endpoint]);
  const startedAt = performance.now();
  let took = "";
  try {
    const key = new TextEncoder().encode("health");
    try {
      await client.range({ ...RangeRequest.create(), key });
    } catch (error) {
      // A denied read shows that the cluster works, too.
      const isDenied = error instanceof RpcError && error.text === "etcdserver: permission denied";
      if (!isDenied) throw error;
    } finally {
      took = formatDuration(performance.now() - startedAt);
    }
    const error = await describeAlarms(client);
    return { endpoint, health: error === "", took, error };
  } catch (error) {
    return { endpoint, health: false, took, error: describeCallError(error) };
  } finally {
    client.close();
  }
}

/** Returns etcdctl's error text for the active alarms, or an empty text if there is no alarm. */
async function describeAlarms(client: Client): Promise<string> {
  try {
    const { alarms } = await client.alarm(AlarmRequest.create());
    if (alarms.length === 0) return "";
    return `Active Alarm(s): ${alarms.map(({ alarm }) => `${alarmName(alarm)} `).join("")}`;
  } catch {
    return "Unable to fetch the alarm list";
  }
}
