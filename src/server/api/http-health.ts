/**
 * etcd's health checks over HTTP, with its texts and its metrics.
 *
 * - `/health` is the older endpoint. It fails if an alarm is active, if there is no leader, or if a
 *   read fails.
 * - `/livez` and `/readyz` are probes in the style of Kubernetes. Each runs a list of named checks.
 *   A failure of `/livez` means that the process should be restarted, and a failure of `/readyz`
 *   that it should get no traffic.
 */
import { type HttpAnswer, type HttpRequest, plainAnswer } from "../../net/http/messages.ts";
import type { HttpHandler } from "../../net/http/server.ts";
import { AlarmType, alarmTypeToJSON } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { MemberServices } from "../member/services.ts";
import type { Metrics } from "../member/metrics.ts";
import { toClientError } from "./errors.ts";

export interface HealthDependencies {
  readonly member: MemberServices;
  readonly metrics: Metrics;
}

type ProbeName = "livez" | "readyz";

/** One check of a probe. */
interface Check {
  readonly name: string;
  /** Rejects with the reason if the check fails. */
  readonly run: () => Promise<void>;
}

/**
 * Serves `/health`. The query `exclude=NOSPACE` ignores that alarm. With `serializable=true`, only
 * this member is checked, so that it can be healthy without a leader.
 */
export async function healthResponse(
  { member, metrics }: HealthDependencies,
  request: HttpRequest,
): Promise<HttpAnswer> {
  const problem = await maybeHealthProblem(member, request);
  if (problem !== undefined) {
    metrics.count("etcd_server_health_failures");
    return plainAnswer(503, JSON.stringify({ health: "false", reason: problem }));
  }

  metrics.count("etcd_server_health_success");
  const body = JSON.stringify({ health: "true", reason: "" });
  return { status: 200, headers: { "content-type": "text/plain; charset=utf-8" }, body };
}

/** Returns etcd's text for the first problem that is found, or undefined if the member is healthy. */
async function maybeHealthProblem(
  member: MemberServices,
  request: HttpRequest,
): Promise<string | undefined> {
  const excludedAlarms = new Set(request.query.getAll("exclude"));
  const activeAlarm = member.maintenance
    .alarms()
    .map(({ alarm }) => alarmName(alarm))
    .find((name) => !excludedAlarms.has(name));
  if (activeAlarm !== undefined) return `ALARM ${activeAlarm}`;

  const isSerializable = request.query.get("serializable") === "true";
  if (!isSerializable && member.leadership.leader === 0n) return "RAFT NO LEADER";

  try {
    await member.reads.probe(isSerializable ? "serializable" : "linearizable");
    return undefined;
  } catch (error) {
    return `RANGE ERROR:${toClientError(error).text}`;
  }
}

function alarmName(alarm: AlarmType): string {
  const isKnown = alarm === AlarmType.NOSPACE || alarm === AlarmType.CORRUPT;
  return isKnown ? alarmTypeToJSON(alarm) : "UNKNOWN";
}

/** Returns the handlers of `/livez`, of `/readyz`, and of the paths below them. */
export function probeEndpoints({ member, metrics }: HealthDependencies): [string, HttpHandler][] {
  const serializableRead: Check = {
    name: "serializable_read",
    run: () => member.reads.probe("serializable"),
  };
  return [
    ...endpointsOfProbe(metrics, "livez", [serializableRead]),
    ...endpointsOfProbe(metrics, "readyz", [
      { name: "data_corruption", run: () => checkNoCorruption(member) },
      serializableRead,
      { name: "linearizable_read", run: () => member.reads.probe("linearizable") },
      { name: "non_learner", run: () => checkNotLearner(member) },
    ]),
  ];
}

function checkNoCorruption(member: MemberServices): Promise<void> {
  const isCorrupt = member.maintenance.alarms().some(({ alarm }) => alarm === AlarmType.CORRUPT);
  return isCorrupt ? Promise.reject(new Error("alarm activated: CORRUPT")) : Promise.resolve();
}

function checkNotLearner(member: MemberServices): Promise<void> {
  const isLearner = member.cluster.isLearner();
  return isLearner ? Promise.reject(new Error("not supported for learner")) : Promise.resolve();
}

/**
 * Returns the handlers of one probe. `/PROBE` runs all its checks, except the checks that the query
 * names with `exclude`. `/PROBE/CHECK` runs a single check.
 */
function endpointsOfProbe(
  metrics: Metrics,
  probe: ProbeName,
  checks: readonly Check[],
): [string, HttpHandler][] {
  const runAll: HttpHandler = (request) => {
    const excludedNames = new Set(request.query.getAll("exclude"));
    const includedChecks = checks.filter(({ name }) => !excludedNames.has(name));
    return runChecks(metrics, probe, includedChecks, request);
  };

  const endpoints: [string, HttpHandler][] = [[`/${probe}`, runAll]];
  for (const check of checks) {
    const runOne: HttpHandler = (request) => runChecks(metrics, probe, [check], request);
    endpoints.push([`/${probe}/${check.name}`, runOne]);
  }
  return endpoints;
}

/**
 * Runs checks one after the other. The response has a line for each check if any of them has
 * failed, or if the query has `verbose`.
 */
async function runChecks(
  metrics: Metrics,
  probe: ProbeName,
  checks: readonly Check[],
  request: HttpRequest,
): Promise<HttpAnswer> {
  let report = "";
  let hasFailed = false;
  for (const { name, run } of checks) {
    try {
      await run();
      recordCheck(metrics, probe, name, "success");
      report += `[+]${name} ok\n`;
    } catch (error) {
      recordCheck(metrics, probe, name, "error");
      report += `[-]${name} failed: ${toClientError(error).text}\n`;
      hasFailed = true;
    }
  }

  if (hasFailed) return plainAnswer(503, report);
  return plainAnswer(200, request.query.has("verbose") ? `${report}ok` : "ok");
}

/** Updates the gauge with a check's last result, and the counter of its results. */
function recordCheck(
  metrics: Metrics,
  probe: ProbeName,
  name: string,
  status: "success" | "error",
): void {
  metrics.set("etcd_server_healthcheck", status === "success" ? 1 : 0, { type: probe, name });
  metrics.count("etcd_server_healthchecks_total", 1, { type: probe, name, status });
}
