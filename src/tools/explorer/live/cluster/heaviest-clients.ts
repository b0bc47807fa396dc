/**
 * Asks the members once a second which client connections cause the most load, for the card
 * "Heaviest clients" on the web page of `walnut open`. The figures are those of `walnut top`. The
 * connections of `walnut open` itself are left out.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { pause } from "../../../../client/timers.ts";
import { readReport, type ReportResponse } from "../../../top/member-report.ts";
import { loadOfReport, type RateRow, sumOfLoads } from "../../../top/rates.ts";
import type { ClusterAccess } from "../access.ts";
import { type OnBug, OnDemandTask } from "../on-demand-task.ts";
import type { ClientsView } from "../views.ts";
import type { MemberMonitor } from "./member-monitor.ts";
import type { OwnConnections } from "./own-connections.ts";

const POLL_INTERVAL_MS = 1_000;
/** Each report covers this many seconds. */
const PERIOD_SECONDS = 5;
const ROWS_MAX = 5;

/**
 * A connection that only checks health mostly makes these calls, and at most at this rate. The call
 * `Range health` is a read of the key `health`.
 */
const HEALTH_CALLS = new Set(["Status", "MemberList", "Alarm", "AuthStatus", "Range health"]);
const HEALTH_CALLS_PER_SECOND_MAX = 3;

/** Polls the members while `task` is demanded. */
export class HeaviestClients {
  readonly task: OnDemandTask;
  readonly #access: ClusterAccess;
  readonly #monitor: MemberMonitor;
  readonly #ownConnections: OwnConnections;
  #view: ClientsView | null = null;

  constructor(
    access: ClusterAccess,
    monitor: MemberMonitor,
    ownConnections: OwnConnections,
    onBug: OnBug,
  ) {
    this.#access = access;
    this.#monitor = monitor;
    this.#ownConnections = ownConnections;
    this.task = new OnDemandTask((signal) => this.#run(signal), onBug);
  }

  /** The result of the last poll. It is null before the first, and while no member responds. */
  get view(): ClientsView | null {
    return this.#view;
  }

  async #run(signal: AbortSignal): Promise<void> {
    // After an idle period, an old result must not be taken for a current one.
    signal.addEventListener("abort", () => {
      this.#view = null;
    });
    await this.#access.ensureFirstLogin();

    while (!signal.aborted) {
      const responses = await Promise.all(
        this.#monitor.respondingEndpoints.map(({ url }) =>
          readReport(url, this.#access.optionsFor(url), PERIOD_SECONDS),
        ),
      );
      if (signal.aborted) return;
      this.#view = responses.length === 0 ? null : clientsView(responses, this.#ownConnections);
      await pause(POLL_INTERVAL_MS, signal);
    }
  }
}

/** Adds up the reports of all members, and notes the members that have sent none. */
function clientsView(
  responses: readonly ReportResponse[],
  ownConnections: OwnConnections,
): ClientsView {
  const loads: ReturnType<typeof loadOfReport>[] = [];
  const gaps = new Set<string>();
  for (const response of responses) {
    if (response.kind === "report") {
      loads.push(loadOfReport(response.page));
    } else if (response.kind === "failed") {
      gaps.add(`A member is left out: ${escapeLine(response.problem)}`);
    } else {
      // The server has no such report, so it is taken for etcd.
      gaps.add(
        "etcd keeps no figures by client. `walnut top` shows what its metrics and a watch tell.",
      );
    }
  }

  const rows = sumOfLoads(loads)
    .connections.filter((row) => !ownConnections.has(row.name) && !isHealthCheck(row))
    .slice(0, ROWS_MAX)
    .map(clientRow);
  return { seconds: PERIOD_SECONDS, rows, gaps: [...gaps] };
}

/**
 * Returns whether a connection does nothing but check the member's health. That recognises the
 * page's own polls behind a forwarded port, where the members see them under another address.
 */
function isHealthCheck({ mostly: mainCall, callsPerSecond, watchers }: RateRow): boolean {
  const hasWatchers = (watchers ?? 0) > 0;
  const isBusy = callsPerSecond > HEALTH_CALLS_PER_SECOND_MAX;
  if (mainCall === undefined || hasWatchers || isBusy) return false;
  return HEALTH_CALLS.has(`${mainCall.method} ${mainCall.prefix}`.trim());
}

function clientRow(row: RateRow): ClientsView["rows"][number] {
  return {
    address: escapeLine(row.name),
    user: escapeLine(row.user ?? ""),
    load: row.load ?? 0,
    callsPerSecond: row.callsPerSecond,
    sentBytesPerSecond: row.sentBytesPerSecond ?? 0,
    mostly: describeMainUse(row),
  };
}

/** Describes what a connection mostly does: its main call, or else that it watches. */
function describeMainUse({ mostly: mainCall, watchers }: RateRow): string {
  if (mainCall === undefined) return (watchers ?? 0) > 0 ? "Watch" : "";
  // A request for all keys has a zero byte as its key.
  const keys = mainCall.prefix === "\0" ? "(all keys)" : mainCall.prefix;
  return escapeLine(`${mainCall.method} ${keys}`);
}
