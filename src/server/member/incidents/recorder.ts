/**
 * Records what happens to this member, so that an operator can later learn why there was an
 * election or a slow moment (docs/operate/diagnosis.md#why-did-the-leader-change). It only
 * observes, and never changes what the member does.
 *
 * The events are starts and ends, changes and transfers of the leadership, alarms, stalls of this
 * member (`delays.ts`, `stall-events.ts`), and silences of its peers (`silences.ts`). They go to
 * the `EventLog`, from which `walnut doctor` combines the events of all members. What this member
 * can conclude alone is also logged, in the same sentences that `walnut doctor` uses.
 */
import { CodedError } from "../../../base/errors.ts";
import { isOrderly } from "../../reports/incidents/causes.ts";
import {
  type MemberEvent,
  STALL_CAUSES,
  type TransferReason,
} from "../../reports/incidents/events.ts";
import { maybeOwnIncident } from "../../reports/incidents/incidents.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { ThreadCounters } from "../../../base/platform/thread-counters.ts";
import { AlarmType } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { type Message, MessageType } from "../../../base/proto/raft.ts";
import { NONE } from "../../../raft/ids.ts";
import type { RawNode } from "../../../raft/raw-node.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Leadership } from "../cluster/leadership.ts";
import type { Metrics } from "../metrics.ts";
import type { DiskStall } from "../stalls/disk-stall.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import { Delays } from "./delays.ts";
import { type EventLog, truncateEventText } from "./event-log.ts";
import { Silences, type SilencesDependencies } from "./silences.ts";
import { StallEvents } from "./stall-events.ts";

/** What the hosting process gives to a member that records its events. */
export interface Recording {
  readonly events: EventLog;
  readonly counters: ThreadCounters;
  /** False if the member is embedded in another program. */
  readonly ownsProcess: boolean;
  /** Called if the member has given up on a write that hangs, for which Node's exit would wait. */
  onWriteHangs?(writer: { readonly isHung: boolean }): void;
  /**
   * Describes the call and the client that have kept the thread busy in the last `ms` milliseconds.
   * Returns undefined unless one client stands out.
   */
  maybeBusiestClient(ms: number): string | undefined;
}

export interface RecorderDependencies extends SilencesDependencies {
  readonly log: Log;
  readonly metrics: Metrics;
  readonly booted: { readonly layout: Layout };
  readonly node: Pick<RawNode, "basicStatus">;
  readonly leadership: Leadership;
  readonly currentTables: CurrentTables;
  readonly diskStall: Pick<DiskStall, "waitMs">;
}

/** The last leader that this member has known. */
interface KnownLeader {
  readonly id: bigint;
  readonly term: number;
  /** The wall time at which it was last heard, or ceased to lead. Undefined while it leads. */
  lostAt: number | undefined;
}

/** The alarms whose raising and clearing are recorded. */
const ALARMS = [AlarmType.NOSPACE, AlarmType.CORRUPT] as const;
/** While a stall or a silence lasts, its length is saved at this interval. */
const SAVE_EVERY_MS = 10_000;

export class Recorder {
  readonly #dependencies: RecorderDependencies;
  readonly #recording: Recording;
  readonly #silences: Silences;
  readonly #stalls: StallEvents;
  /** Undefined before `start` and after `onEnd`. */
  #delays: Delays | undefined;

  /** The term of the last known leader. Unlike raft's term, a campaign does not raise it. */
  #term = 0;
  /**
   * The term before the current delay began. A stall is recorded with this term, because a leader
   * often notices a delay only after it has lost the leadership.
   */
  #termBeforeDelay = 0;
  #lastLeader: KnownLeader | undefined;
  /**
   * The leader changes that are not logged yet. Each waits for an election timeout, by when a stall
   * that may have caused it has been measured.
   */
  readonly #unloggedLeaderEvents: MemberEvent<"leader">[] = [];

  /** Whether each of `ALARMS` was raised at the last tick. */
  #raisedAlarms: boolean[] = [];
  /** When the length of an ongoing stall or silence was last saved. */
  #savedAt = 0;
  #startEvent: MemberEvent<"start"> | undefined;
  #closing: Promise<void> | undefined;

  constructor(dependencies: RecorderDependencies, recording: Recording) {
    this.#dependencies = dependencies;
    this.#recording = recording;
    this.#silences = new Silences(dependencies, {
      onSilence: (silence) => recording.events.add(silence),
      onEnd: (silence) => this.#onEventComplete(silence),
    });
    this.#stalls = new StallEvents(dependencies.clock, {
      onStall: (stall) => recording.events.add(stall),
      onEnd: (stall) => this.#onEventComplete(stall),
      maybeBusiestClient: (ms) => recording.maybeBusiestClient(ms),
    });
  }

  /** Opens the event log, and records the start. Call it before the member contacts its peers. */
  async start(): Promise<void> {
    const { localIdentity, options, booted, clock, node, currentTables, leadership, metrics } =
      this.#dependencies;
    const { events, counters, ownsProcess } = this.#recording;
    const isUnclean = await events.open({
      clusterId: memberIdText(localIdentity.clusterId),
      memberId: memberIdText(localIdentity.memberId),
      electionMs: options.electionMs,
      layout: booted.layout,
      names: () => this.#memberNames(),
    });

    // Export the counter of each cause from the start, and not only after its first stall.
    for (const cause of STALL_CAUSES) {
      metrics.count("walnut_stalls_total", 0, { cause });
      metrics.count("walnut_stall_seconds_total", 0, { cause });
    }

    this.#term = node.basicStatus().term;
    this.#termBeforeDelay = this.#term;
    this.#raisedAlarms = ALARMS.map((alarm) => currentTables.tables.alarms.has(alarm));
    this.#delays = new Delays(counters, { ...options, ownsProcess }, clock.now());
    leadership.onChange(() => this.#onLeaderChange());

    this.#startEvent = { kind: "start", ...this.#timeAndTerm(), isUnclean, isWaiting: true };
    events.add(this.#startEvent);
    if (isUnclean) this.#logIncident(this.#startEvent);
  }

  /**
   * Call it when the member begins to serve. If the run then ends without a stop event, the next
   * start reports it as unclean.
   */
  onServing(): void {
    this.#startEvent!.isWaiting = undefined;
    this.#recording.events.save(true);
  }

  /**
   * Records the end of the run. Only the first call after `start` has an effect.
   *
   * @param failure the error that has ended the run; undefined for a requested stop
   */
  onEnd(failure?: unknown): void {
    if (this.#delays === undefined) return;
    this.#delays = undefined;

    const code = failureCodeOf(failure);
    const isIntended = failure === undefined || code === "MEMBER_REMOVED";
    if (isIntended) {
      this.#recording.events.add({ kind: "stop", ...this.#timeAndTerm() });
    } else {
      this.#recording.events.add({ kind: "exit", ...this.#timeAndTerm(), code });
    }
  }

  /** Writes the events, and waits for that for at most `limitMs`. It never rejects. */
  close(limitMs?: number): Promise<void> {
    if (this.#closing === undefined) this.#closing = this.#recording.events.close(limitMs);
    return this.#closing;
  }

  onTick(): void {
    const { clock, diskStall, leadership } = this.#dependencies;
    const now = clock.now();

    const delay = this.#delays?.onTick(now, diskStall.waitMs);
    if (delay !== undefined) {
      this.#stalls.onDelay(delay, now, this.#termBeforeDelay);
    } else if (this.#delays?.isDelayed === false) {
      this.#termBeforeDelay = this.#term;
    }

    const isPeerSilent = this.#silences.onTick(leadership.leader, this.#term);
    const isEventGrowing = isPeerSilent || this.#stalls.isOpen;
    if (isEventGrowing && now - this.#savedAt > SAVE_EVERY_MS) {
      this.#savedAt = now;
      this.#recording.events.save();
    }

    this.#logDueLeaderEvent();
    this.#recordAlarmChanges();
  }

  /** Call it for each raft message that arrives. */
  onMessage({ from, type }: Message): void {
    this.#silences.onHeard(from);
    // A leader sends this message to the target of a leadership transfer.
    if (type === MessageType.timeoutNow) this.onTransfer("told");
  }

  /** Records the reason of a coming leader change. Call it before the transfer or the step-down. */
  onTransfer(why: TransferReason): void {
    this.#recording.events.add({ kind: "transfer", ...this.#timeAndTerm(), why });
  }

  /**
   * Begins to time an entry that is applied over several event loop iterations. The ticks stay on
   * time meanwhile, but all other requests wait. If that takes half an election timeout, it is
   * recorded as a stall that the entry's client has caused.
   *
   * @param describeRequest names the request; if it returns undefined, nothing is recorded
   * @returns the function to call when the entry is applied
   */
  beginLongEntry(describeRequest: () => string | undefined): () => void {
    const { clock, options, diskStall } = this.#dependencies;
    const timeAndTerm = this.#timeAndTerm();
    const lateMsBefore = this.#delays?.lateMs ?? 0;
    const startedAt = clock.now();

    return () => {
      if (this.#delays === undefined) return;
      // Whatever has delayed the thread or the disk meanwhile is a stall of its own.
      const totalMs = Math.round(clock.now() - startedAt);
      const entryMs = totalMs - (this.#delays.lateMs - lateMsBefore) - diskStall.waitMs;
      if (entryMs < options.electionMs / 2) return;
      const client = describeRequest();
      if (client === undefined) return;

      const event: MemberEvent<"stall"> = {
        kind: "stall",
        ...timeAndTerm,
        ms: Math.round(entryMs),
        cause: "client",
        client: truncateEventText(client),
      };
      this.#recording.events.add(event);
      this.#onEventComplete(event);
    };
  }

  /** Counts, saves and logs a stall or a silence whose length is final. */
  #onEventComplete(event: MemberEvent<"stall" | "silence">): void {
    const { metrics } = this.#dependencies;
    if (event.kind === "stall") {
      metrics.count("walnut_stalls_total", 1, { cause: event.cause });
      metrics.count("walnut_stall_seconds_total", event.ms / 1000, { cause: event.cause });
    }
    this.#recording.events.save();
    this.#logIncident(event);
  }

  /** Notes when the last leader was lost, and records an event once a new term has a leader. */
  #onLeaderChange(): void {
    const { leadership, node, clock, localIdentity } = this.#dependencies;
    const former = this.#lastLeader;
    const { leader } = leadership;
    const { term } = node.basicStatus();
    if (former !== undefined) {
      const silentMs =
        former.id === localIdentity.memberId ? 0 : this.#silences.silentMs(former.id);
      former.lostAt ??= Math.round(clock.wallNow() - silentMs);
    }
    if (leader === NONE) return;

    this.#term = term;
    this.#lastLeader = { id: leader, term, lostAt: undefined };
    // In the same term there was no election. This member had only lost touch with the leader.
    if (former?.term === term) return;

    const event: MemberEvent<"leader"> = {
      kind: "leader",
      ...this.#timeAndTerm(),
      leader: memberIdText(leader),
      ...(former !== undefined && {
        former: memberIdText(former.id),
        formerTerm: former.term,
        lostAt: former.lostAt!,
      }),
    };
    this.#recording.events.add(event);
    this.#unloggedLeaderEvents.push(event);
  }

  #logDueLeaderEvent(): void {
    const { clock, options } = this.#dependencies;
    const oldest = this.#unloggedLeaderEvents[0];
    if (oldest === undefined || clock.wallNow() - oldest.at <= options.electionMs) return;
    this.#unloggedLeaderEvents.shift();
    this.#logIncident(oldest);
  }

  #recordAlarmChanges(): void {
    const { alarms } = this.#dependencies.currentTables.tables;
    for (let position = 0; position < ALARMS.length; position++) {
      const type = ALARMS[position]!;
      const isRaised = alarms.has(type);
      if (isRaised === this.#raisedAlarms[position]) continue;

      this.#raisedAlarms[position] = isRaised;
      const alarm = type === AlarmType.NOSPACE ? "NOSPACE" : "CORRUPT";
      this.#recording.events.add({ kind: "alarm", ...this.#timeAndTerm(), alarm, isRaised });
    }
  }

  /** Returns the fields that every event has, for an event that begins now. */
  #timeAndTerm(): { readonly at: number; readonly term: number } {
    return { at: this.#dependencies.clock.wallNow(), term: this.#term };
  }

  /** Returns the names of the members that have one, by their hexadecimal IDs. */
  #memberNames(): Record<string, string> {
    const named = this.#dependencies.membership.members().filter(({ name }) => name !== "");
    return Object.fromEntries(named.map(({ id, name }) => [memberIdText(id), name]));
  }

  /** Logs what this member's own events tell about an event, if it amounts to an incident. */
  #logIncident(event: MemberEvent): void {
    const { log, options, localIdentity } = this.#dependencies;
    const incident = maybeOwnIncident(this.#recording.events.record()!, event);
    if (incident === undefined) return;
    const { kind, cause, sentence } = incident;

    // Only the former leader can know that an election was not meant to happen.
    const isElectionAfterPeer =
      event.kind === "leader" && event.former !== memberIdText(localIdentity.memberId);
    if (cause === null || isElectionAfterPeer) {
      log.info(sentence, { incident: kind });
      return;
    }

    const isShortStall = event.kind === "stall" && event.ms < options.electionMs;
    const level = isOrderly(cause) || isShortStall ? "info" : "warn";
    log[level](sentence, { incident: kind, cause });
  }
}

/** Returns the code of the `DiskError` that has caused a failure, or else the failure's own code. */
function failureCodeOf(failure: unknown): string {
  for (let error = failure; error instanceof Error; error = error.cause) {
    if (error instanceof DiskError) return error.code;
  }
  return failure instanceof CodedError ? String(failure.code) : "INTERNAL";
}
