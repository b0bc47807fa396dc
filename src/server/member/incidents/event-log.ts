/**
 * Keeps the recent events of a member, in memory and in `member/events.json`. Autopilot may start
 * several members in turn in one process, and they all open the same `EventLog`.
 *
 * The events matter most when the disk is slow, full or broken. So the file is only written as far
 * as that costs the member nothing.
 *
 * Invariants:
 *
 * - The size is bounded for each kind of event, so frequent events do not push out rare events.
 * - Nothing waits for a write, except a stop for a short time. At most one write is in flight, no
 *   write is synced, and a write that fails is dropped.
 */
import { describeError } from "../../../base/errors.ts";
import {
  type EventRecord,
  isStartOrEnd,
  type MemberEvent,
  shifted,
} from "../../reports/incidents/events.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { eventsPath, maybeReadEvents } from "./events-file.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";

const EVENTS_PER_KIND = 100;
const TEXT_LENGTH_MAX = 300;
/** The least time between two writes, and by default the longest for which `close` waits. */
const WRITE_PAUSE_MS = 1_000;
/** The file is padded with this many spaces, so that the last events of a run fit on a full disk. */
const PADDING_BYTES = 4_096;
/** A smaller change of the wall clock against the monotonic clock is ignored. */
const CLOCK_STEP_MS_MIN = 500;

export interface EventLogDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

/** The member whose events are recorded. */
export interface EventOwner extends Pick<EventRecord, "clusterId" | "memberId" | "electionMs"> {
  readonly layout: Layout;
  /** Returns the names of the cluster's present members, by member ID. */
  names(): EventRecord["names"];
}

/** Cuts a text off at the length that an event may have. */
export function truncateEventText(text: string): string {
  return text.length <= TEXT_LENGTH_MAX ? text : `${text.slice(0, TEXT_LENGTH_MAX)}…`;
}

export class EventLog {
  /** Whether `close` has given up on a write that is still running. */
  isHung = false;

  readonly #dependencies: EventLogDependencies;
  /** The member that has last opened the log. */
  #owner: EventOwner | undefined;
  /** The events in the order in which they were added, which a step of the clock does not change. */
  #events: MemberEvent[] = [];
  /** The events that were read from the file. Earlier processes have recorded them. */
  #inheritedEvents = new WeakSet<MemberEvent>();
  /** The names of the present members, and of former members that an event mentions. */
  #names: EventRecord["names"] = {};
  /** By how much the wall clock is ahead of the monotonic clock. */
  #clockOffsetMs: number;

  /** Whether the file may be written. The data directory may be moved while no member runs. */
  #isOpen = false;
  #hasUnsavedChanges = false;
  #pendingWrite: Promise<void> | undefined;
  /** Runs during the pause after a write. */
  #pauseTimer: Timer | undefined;
  /** Whether a write has ever failed. Only the first failure is logged. */
  #hasWriteFailed = false;

  constructor(dependencies: EventLogDependencies) {
    this.#dependencies = dependencies;
    this.#clockOffsetMs = dependencies.clock.wallNow() - dependencies.clock.now();
  }

  /**
   * Begins the run of a member. The first call reads the events of earlier processes, unless they
   * belong to another cluster.
   *
   * @returns whether the last run was unclean: it has failed, or has served and not recorded a stop
   */
  async open(owner: EventOwner): Promise<boolean> {
    if (this.#owner === undefined) {
      const stored = await maybeReadEvents(this.#dependencies.disk, owner.layout);
      if (stored?.clusterId === owner.clusterId) this.#inherit(stored);
    } else if (this.#owner.clusterId !== owner.clusterId) {
      // The terms of the old cluster mean nothing in the new cluster. Keep the events without a
      // term.
      this.#events = this.#events.filter(({ term }) => term === 0);
    }
    this.#owner = owner;
    this.#isOpen = true;

    const last = this.#events.findLast(isStartOrEnd);
    return last?.kind === "exit" || (last?.kind === "start" && !last.isWaiting);
  }

  /**
   * Adds an event and saves it soon. If its kind is at the limit, the oldest of that kind is
   * dropped.
   */
  add(event: MemberEvent): void {
    this.#followClockStep();
    const sameKind = this.#events.filter(({ kind }) => kind === event.kind);
    if (sameKind.length >= EVENTS_PER_KIND) {
      this.#events.splice(this.#events.indexOf(sameKind[0]!), 1);
    }
    this.#events.push(event);
    this.save();
  }

  /** Returns the events in the form of the file, or undefined until a member has opened the log. */
  record(): EventRecord | undefined {
    if (this.#owner === undefined) return undefined;
    const { clusterId, memberId, electionMs } = this.#owner;

    const mentionedValues = new Set(this.#events.flatMap((event) => Object.values(event)));
    const mentionedNames = Object.entries(this.#names).filter(([id]) => mentionedValues.has(id));
    this.#names = { ...Object.fromEntries(mentionedNames), ...this.#owner.names() };

    this.#followClockStep();
    const now = this.#dependencies.clock.wallNow();
    return { clusterId, memberId, electionMs, now, names: this.#names, events: [...this.#events] };
  }

  /**
   * Writes the file in the background: at once, or after the pause that follows the last write.
   * Call it after an event has been changed in place.
   *
   * @param isUrgent ends a pause that is running
   */
  save(isUrgent = false): void {
    this.#hasUnsavedChanges = true;
    if (isUrgent) this.#cancelPause();

    const isWritingOrPausing = this.#pendingWrite !== undefined || this.#pauseTimer !== undefined;
    if (!this.#isOpen || isWritingOrPausing) return;
    this.#pendingWrite = this.#write().then(() => {
      this.#pendingWrite = undefined;
      if (this.#isOpen) this.#startPause();
    });
  }

  /** Writes the file a last time, and waits for that for at most `limitMs`. It never rejects. */
  async close(limitMs = WRITE_PAUSE_MS): Promise<void> {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#cancelPause();

    const { promise: closed, resolve } = Promise.withResolvers<void>();
    let hasTimedOut = false;
    const onTimeout = (): void => {
      hasTimedOut = true;
      this.isHung = true;
      resolve();
    };
    const timeout = this.#dependencies.clock.after(limitMs, onTimeout, "process");

    // No write may begin after the timeout, because the directory may be moved by then.
    void Promise.resolve(this.#pendingWrite)
      .then(() => (hasTimedOut ? undefined : this.#write(() => !hasTimedOut)))
      .then(() => {
        this.isHung = false;
        timeout.cancel();
        resolve();
      });
    await closed;
  }

  /** Puts the events of earlier processes before the events that this process has added so far. */
  #inherit(stored: EventRecord): void {
    this.#followClockStep();
    this.#inheritedEvents = new WeakSet(stored.events);
    const ownEvents = this.#events.splice(0);
    for (const event of [...stored.events, ...ownEvents]) this.add(event);
    this.#names = stored.names;
  }

  #startPause(): void {
    this.#pauseTimer = this.#dependencies.clock.after(WRITE_PAUSE_MS, () => {
      this.#pauseTimer = undefined;
      if (this.#hasUnsavedChanges) this.save();
    });
  }

  #cancelPause(): void {
    this.#pauseTimer?.cancel();
    this.#pauseTimer = undefined;
  }

  /**
   * If the wall clock has been set, shifts the events of this process by the same step. They must
   * keep their age, or they would not match the events of the other members.
   */
  #followClockStep(): void {
    const { clock } = this.#dependencies;
    const stepMs = Math.round(clock.wallNow() - clock.now() - this.#clockOffsetMs);
    if (Math.abs(stepMs) < CLOCK_STEP_MS_MIN) return;
    this.#clockOffsetMs += stepMs;
    for (const event of this.#events) {
      if (!this.#inheritedEvents.has(event)) Object.assign(event, shifted(event, stepMs));
    }
  }

  /**
   * Replaces the file by way of a temporary file. It never rejects.
   *
   * @param isCloseWaiting tells whether `close` is still waiting for this write
   */
  async #write(isCloseWaiting = (): boolean => false): Promise<void> {
    const { disk, log } = this.#dependencies;
    const path = eventsPath(this.#owner!.layout);
    const temporaryPath = `${path}.tmp`;
    this.#hasUnsavedChanges = false;
    try {
      await this.#writeTo(temporaryPath, "replace");
      await disk.rename(temporaryPath, path);
    } catch (error) {
      // The temporary file may not exist, and the next write replaces it anyway.
      await disk.removeFile(temporaryPath).catch(() => undefined);
      if (!this.#hasWriteFailed) {
        log.info("recent events are kept only in memory", { error: describeError(error) });
      }
      this.#hasWriteFailed = true;

      // A full disk has no space for a second file. But without its stop event, this run would be
      // taken for a crash. So the last write overwrites the file in place, if that is possible.
      if (isCloseWaiting()) await this.#writeTo(path, "write").catch(() => undefined);
    }
  }

  /**
   * Writes the events as JSON, followed by spaces. With `replace`, the spaces are the padding of a
   * new file. With `write`, they cover the rest of the existing file.
   */
  async #writeTo(path: string, mode: "replace" | "write"): Promise<void> {
    const file = await this.#dependencies.disk.open(path, mode);
    try {
      const json = utf8FromText(JSON.stringify(this.record()));
      let paddingBytes = PADDING_BYTES;
      if (mode === "write") {
        const fileBytes = await file.size();
        paddingBytes = Math.max(0, fileBytes - json.length);
      }
      await file.write([json, utf8FromText(" ".repeat(paddingBytes))], 0);
    } finally {
      await file.close();
    }
  }
}
