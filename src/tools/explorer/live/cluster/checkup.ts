/**
 * Repeats the cheap checks of `walnut doctor --endpoints`. A checkup is one run of them, and
 * `walnut open` shows its result on the tab Cluster. The checks run every ten seconds, and sooner
 * if the role or the alarms of a member have changed, or if there is a new auth token.
 */
import { monotonicNow } from "../../../../base/platform/node/real-time.ts";
import { pause } from "../../../../client/timers.ts";
import type { Connection } from "../../../../readers/cluster/command-lines.ts";
import type { CheckName } from "../../../doctor/cluster/check-names.ts";
import { gatherFacts } from "../../../doctor/cluster/gather/gather.ts";
import type { ClusterAccess } from "../access.ts";
import { type OnBug, OnDemandTask } from "../on-demand-task.ts";
import type { CheckupView } from "../views.ts";
import { checkupView } from "./checkup-view.ts";
import type { MemberMonitor } from "./member-monitor.ts";

/** The limits of the pause between two runs of the checks. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 10_000;

/**
 * These checks are too expensive to repeat. A hash reads the whole database, and etcd logs a
 * warning for each test handshake at a peer port.
 */
const SKIPPED_CHECKS: readonly CheckName[] = ["hashes", "peer-certificates"];

/** Runs the checks while `task` is demanded. */
export class Checkup {
  readonly task: OnDemandTask;
  readonly #access: ClusterAccess;
  readonly #monitor: MemberMonitor;
  readonly #connection: Connection;
  #view: CheckupView | null = null;

  constructor(access: ClusterAccess, monitor: MemberMonitor, connection: Connection, onBug: OnBug) {
    this.#access = access;
    this.#monitor = monitor;
    this.#connection = connection;
    this.task = new OnDemandTask((signal) => this.#run(signal), onBug);
  }

  /** The result of the last run. It is null until the first run since the task was started. */
  get view(): CheckupView | null {
    return this.#view;
  }

  async #run(signal: AbortSignal): Promise<void> {
    // After an idle period, an old result must not be taken for a current one.
    signal.addEventListener("abort", () => {
      this.#view = null;
    });
    await this.#access.ensureFirstLogin();

    while (!signal.aborted) {
      // These are read before the checks, so that a change during the checks causes another run.
      const memberStates = this.#memberStates();
      const { tokenOptions } = this.#access;

      const view = await this.#check();
      if (signal.aborted) return;
      this.#view = view;

      await pauseUntilChange(
        () => this.#memberStates() !== memberStates || this.#access.tokenOptions !== tokenOptions,
        signal,
      );
    }
  }

  async #check(): Promise<CheckupView> {
    const access = this.#access;

    // The members that were found are included, so that the checks work if the named ones are down.
    const respondingUrls = this.#monitor.respondingEndpoints.map(({ url }) => url);
    const endpoints = [...new Set([...access.namedUrls, ...respondingUrls])];

    const facts = await gatherFacts({ ...access.tokenOptions, endpoints }, SKIPPED_CHECKS, (url) =>
      access.isTrusted(url),
    );
    return checkupView({ ...facts, loginProblem: access.loginProblem }, this.#connection);
  }

  /** Returns a text that changes whenever the members, their roles or their alarms change. */
  #memberStates(): string {
    const states = this.#monitor.members.map(({ id, role, state }) => [id, role, state?.alarms]);
    return JSON.stringify(states);
  }
}

/** Waits for `PAUSE_MS_MAX`, but tests after each `PAUSE_MS_MIN` whether a change ends the pause. */
async function pauseUntilChange(hasChanged: () => boolean, signal: AbortSignal): Promise<void> {
  const deadline = monotonicNow() + PAUSE_MS_MAX;
  for (;;) {
    await pause(PAUSE_MS_MIN, signal);
    if (signal.aborted || monotonicNow() >= deadline || hasChanged()) return;
  }
}
