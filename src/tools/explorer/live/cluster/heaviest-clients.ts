/** Asks the members every second who loads them. */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { pause } from "../../../../client/timers.ts";
import { readReport, type ReportResponse } from "../../../top/member-report.ts";
import { loadOfReport, type RateRow, sumOfLoads } from "../../../top/rates.ts";
import type { ClusterAccess } from "../access.ts";
import { Activity, type OnBug } from "../activity.ts";
import type { ClientsView } from "../views.ts";
import type { MemberMonitor } from "./member-monitor.ts";
import type { OwnConnections } from "./own-connections.ts";

const INTERVAL_MS = 1_000;
const PERIOD_SECONDS = 5;
const ROWS_MAX = 5;
const HEALTH_CALLS = new Set(["Status", "MemberList", "Alarm", "AuthStatus", "Range health"]);
const HEALTH_CALLS_PER_SECOND_MAX = 3;

/** Works while `activity` is wanted. */
export class HeaviestClients {
  readonly activity: Activity;
  readonly #access: ClusterAccess;
  readonly #monitor: MemberMonitor;
  readonly #own: OwnConnections;
  /** Null until a member has answered. */
  view: ClientsView | null = null;

  constructor(access: ClusterAccess, monitor: MemberMonitor, own: OwnConnections, onBug: OnBug) {
    this.#access = access;
    this.#monitor = monitor;
    this.#own = own;
    this.activity = new Activity((signal) => this.#run(signal), onBug);
  }

  async #run(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => {
      this.view = null;
    });
    await this.#access.firstLogin();
    while (!signal.aborted) {
      const answers = await Promise.all(
        this.#monitor.answering.map(({ url }) =>
          readReport(url, this.#access.optionsFor(url), PERIOD_SECONDS),
        ),
      );
      if (signal.aborted) return;
      this.view = answers.length === 0 ? null : clientsView(answers, this.#own);
      await pause(INTERVAL_MS, signal);
    }
  }
}

/**
 * Behind a forwarded port, members see the page under another address. There its polling is
 * recognised by its calls.
 */
function isHealthCheck({ mostly, callsPerSecond, watchers }: RateRow): boolean {
  if (mostly === undefined || callsPerSecond > HEALTH_CALLS_PER_SECOND_MAX || (watchers ?? 0) > 0) {
    return false;
  }
  return HEALTH_CALLS.has(`${mostly.method} ${mostly.prefix}`.trim());
}

function clientsView(answers: readonly ReportResponse[], own: OwnConnections): ClientsView {
  const loads = answers.flatMap((answer) =>
    answer.kind === "report" ? [loadOfReport(answer.page)] : [],
  );
  const gaps = answers.flatMap((answer) => {
    if (answer.kind === "report") return [];
    if (answer.kind === "failed") return [`A member is left out: ${escapeLine(answer.problem)}`];
    return [
      "etcd keeps no figures by client. `walnut top` shows what its metrics and a watch tell.",
    ];
  });
  const rows = sumOfLoads(loads)
    .connections.filter((row) => !own.has(row.name) && !isHealthCheck(row))
    .slice(0, ROWS_MAX)
    .map(({ name, user = "", load, callsPerSecond, sentBytesPerSecond, mostly, watchers }) => ({
      address: escapeLine(name),
      user: escapeLine(user),
      load: load ?? 0,
      callsPerSecond,
      sentBytesPerSecond: sentBytesPerSecond ?? 0,
      mostly: describeMainUse(mostly, watchers),
    }));
  return { seconds: PERIOD_SECONDS, rows, gaps: [...new Set(gaps)] };
}

/** Describes what a connection mostly does: its main call, or else that it watches. */
function describeMainUse(
  mostly: { readonly method: string; readonly prefix: string } | undefined,
  watchers: number | null,
): string {
  if (mostly === undefined) return (watchers ?? 0) > 0 ? "Watch" : "";
  return escapeLine(`${mostly.method} ${mostly.prefix.replace(/^\0$/, "(all keys)")}`);
}
