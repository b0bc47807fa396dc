/**
 * Connects autopilot to real ports.
 *
 * Autopilot may stop the member and start it again within one process, for example to repair its
 * data directory. Each start, called a run, gets a new peer port, new tokens and new metrics, as a
 * new process would.
 *
 * The client ports stay bound across runs, so that no liveness probe fails and no other program
 * takes a port that the system chose. While no member serves, a stand-in serves these ports
 * (`server/api/stand-in.ts`). It rejects all calls, and tells clients why the member waits. So from
 * `start` to `stop`, the client ports are always served, either by the member or by the stand-in.
 */
import { Autopilot } from "../autopilot/autopilot.ts";
import { Journal } from "../autopilot/journal.ts";
import type { Ports } from "../autopilot/run.ts";
import type { AutopilotSettings } from "../autopilot/settings.ts";
import type { Timer } from "../base/platform/clock.ts";
import type { Platform } from "../base/platform/platform.ts";
import { serverVersionOf } from "../base/versions/server.ts";
import type { SharedPort } from "../net/grpc/port.ts";
import type { Member, MemberHooks } from "../server/member/member.ts";
import type { MemberOptions } from "../server/member/options.ts";
import { WAITING_ELECTIONS } from "../server/member/start-hooks.ts";
import type { HostedBackup } from "./hosted-backup.ts";
import type { HostControl } from "./host-control.ts";
import { JournalPage } from "./monitoring/journal-page.ts";
import type { MemberResources } from "./member-resources.ts";
import { STOP_GRACE_MS, stopServing } from "./stop-serving.ts";

interface PilotedServerDependencies {
  readonly platform: Platform;
  readonly control: HostControl;
  readonly backup: HostedBackup | undefined;
  /** Called when autopilot has given up, after the client ports have been closed. */
  readonly onFailure: ((error: unknown) => void) | undefined;
}

interface StandIn {
  readonly ports: readonly SharedPort[];
  /** Calls `HostControl.onAutopilotWait` at intervals. */
  readonly waitReportTimer: Timer;
}

export class PilotedServer {
  readonly #dependencies: PilotedServerDependencies;
  readonly #memberOptions: MemberOptions;
  readonly #autopilotParts: AutopilotSettings["parts"];
  readonly #journal: Journal;
  readonly #journalPage: JournalPage;
  readonly #autopilot: Autopilot;

  /** The resources of the newest run. */
  #resources: MemberResources;
  /** Undefined while a member serves the client ports. */
  #standIn: StandIn | undefined;
  #closingClientPorts: Promise<unknown> | undefined;

  /** @param resources the resources for the first run */
  constructor(
    settings: AutopilotSettings,
    resources: MemberResources,
    dependencies: PilotedServerDependencies,
  ) {
    const { platform, backup } = dependencies;
    const memberOptions = resources.memberOptions();
    this.#dependencies = dependencies;
    this.#memberOptions = memberOptions;
    this.#autopilotParts = settings.parts;
    this.#resources = resources;
    this.#journal = new Journal(platform, (action, reason) =>
      resources.events?.onAutopilotAction(action, reason),
    );
    this.#journalPage = new JournalPage(
      { ...memberOptions, settings, backupUrl: backup?.service.url },
      this.#journal,
    );
    this.#autopilot = new Autopilot(settings, memberOptions, {
      platform,
      journal: this.#journal,
      loadDoctor: async () => (await import("../autopilot/repair/examine.ts")).autopilotDoctor,
      backup: backup?.service,
      reopen: () => this.#prepareNextRun(),
      onFailure: (error) => void this.#fail(error),
    });
  }

  /**
   * Resolves when a member serves. A start that fails leaves no port open.
   *
   * @throws the errors of `Autopilot.start`, or the reason of `HostControl.signal`
   */
  async start(): Promise<void> {
    const { signal } = this.#dependencies.control;
    // The `catch` block below reports the outcome of a canceled start, so this error is not needed.
    const cancel = (): void => void this.#autopilot.stop().catch(() => undefined);
    signal?.addEventListener("abort", cancel);
    try {
      const started = this.#autopilot.start(this.#prepareRun());
      if (signal?.aborted === true) cancel();
      await started;
      signal?.throwIfAborted();
    } catch (error) {
      // If the stop fails too, the failure of the start is still the error to report.
      await this.stop().catch(() => undefined);
      signal?.throwIfAborted();
      throw error;
    } finally {
      signal?.removeEventListener("abort", cancel);
    }
  }

  /** Stops autopilot and its member, and closes the client ports. */
  async stop(): Promise<void> {
    try {
      await this.#autopilot.stop();
    } finally {
      await this.#closeClientPorts();
    }
  }

  async #fail(cause: unknown): Promise<void> {
    await this.#closeClientPorts();
    this.#dependencies.onFailure?.(cause);
  }

  async #prepareNextRun(): Promise<Ports> {
    this.#resources = await this.#resources.openForNextRun();
    return this.#prepareRun();
  }

  /**
   * Sets up the metrics of the newest resources, and starts the stand-in. Returns the interface
   * through which autopilot starts, serves and stops the member of this run.
   */
  #prepareRun(): Ports {
    const resources = this.#resources;
    const { metrics } = resources;
    for (const part of this.#autopilotParts) {
      metrics.set("walnut_autopilot_needs_person", 0, { part });
    }
    metrics.beforeScrape(() => this.#journal.writeTo(metrics));
    this.#dependencies.backup?.addMetricsTo(metrics);
    this.#startStandIn();

    let servedPorts: readonly SharedPort[] = [];
    return {
      transport: resources.peers,
      startMember: (options, hooks) => this.#startMember(options, hooks),
      serve: (member) => {
        servedPorts = this.#serve(resources, member);
      },
      close: (member) => this.#endRun(resources, member, servedPorts),
    };
  }

  async #startMember(options: MemberOptions, hooks: MemberHooks): Promise<Member> {
    const { control } = this.#dependencies;
    const { onWaiting, initialRootPassword, settingWarnings, awaitsPromotion = false } = control;
    const member = await this.#resources.startMember({
      overrides: options,
      hooks: {
        ...hooks,
        initialRootPassword,
        settingWarnings,
        ...(onWaiting === undefined ? {} : { onWaiting }),
        onBooted: async (bootedMember) => {
          control.checkMember?.(bootedMember);
          this.#journalPage.onBooted(bootedMember);
          await hooks.onBooted?.(bootedMember);
        },
      },
    });

    // The stand-in keeps the ports while the member is a learner. Clients of etcd 3.5 give up when
    // a learner rejects their call, but try another member when the stand-in rejects it.
    const servesOnlyAsVoter = awaitsPromotion || this.#autopilotParts.includes("members");
    if (servesOnlyAsVoter) await this.#waitUntilVoter(member, hooks);
    return member;
  }

  /** If the run ends before the promotion, this stops the member and throws the cause of that end. */
  async #waitUntilVoter(member: Member, { signal }: MemberHooks): Promise<void> {
    const { clock } = this.#dependencies.platform;
    const { heartbeatMs } = this.#memberOptions;
    const hasRunEnded = (): boolean => signal?.aborted === true;
    while (member.cluster.isLearner() && !hasRunEnded()) {
      await new Promise<void>((resolve) => void clock.after(heartbeatMs, resolve));
    }
    if (!hasRunEnded()) return;
    await member.stop();
    signal?.throwIfAborted();
  }

  /** Hands the client ports over from the stand-in to the member. */
  #serve(resources: MemberResources, member: Member): SharedPort[] {
    const { backup, control } = this.#dependencies;
    const monitoringEndpoints = new Map([
      ...this.#journalPage.endpoints(member),
      ...(backup?.endpoints(member) ?? []),
    ]);
    control.onMember?.(member);
    const ports = resources.serve(member, {
      monitoringEndpoints,
      describeClusterDir: control.describeClusterDir,
    });
    void this.#stopStandIn();
    return ports;
  }

  /**
   * Hands the client ports back to the stand-in, stops the member, and closes the run's peer port.
   *
   * @param member undefined if the run has not started a member
   */
  async #endRun(
    resources: MemberResources,
    member: Member | undefined,
    servedPorts: readonly SharedPort[],
  ): Promise<void> {
    try {
      if (member === undefined) return;
      this.#dependencies.control.onMember?.(undefined);
      await stopServing(member, servedPorts, () => this.#startStandIn());
    } finally {
      await resources.closePeerPort();
    }
  }

  /** Lets the stand-in take all new connections to the client ports, unless it does so already. */
  #startStandIn(): void {
    if (this.#standIn !== undefined) return;
    const { clock } = this.#dependencies.platform;
    const { emulate, electionMs } = this.#memberOptions;
    const ports = this.#resources.ports.serveStandIn({
      clock,
      // A stranger is a client that lacks a certificate which the client port would accept.
      reason: (security, isStranger) => this.#journalPage.reason(security, isStranger),
      metricsPage: () => this.#resources.metrics.exposition(serverVersionOf(emulate, undefined)),
      monitoringEndpoints: this.#journalPage.endpoints(undefined),
    });
    const waitReportTimer = clock.every(WAITING_ELECTIONS * electionMs, () => this.#reportWaits());
    this.#standIn = { ports, waitReportTimer };
  }

  #reportWaits(): void {
    for (const { reason } of this.#journal.content().waits) {
      this.#dependencies.control.onAutopilotWait?.(reason);
    }
  }

  /** Stops the stand-in, and tells its clients to connect again. */
  async #stopStandIn(): Promise<void> {
    const standIn = this.#standIn;
    if (standIn === undefined) return;
    this.#standIn = undefined;
    standIn.waitReportTimer.cancel();
    await Promise.all(standIn.ports.map((port) => port.stop(STOP_GRACE_MS)));
  }

  #closeClientPorts(): Promise<unknown> {
    this.#closingClientPorts ??= Promise.all([this.#resources.ports.close(), this.#stopStandIn()]);
    return this.#closingClientPorts;
  }
}
