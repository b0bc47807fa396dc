/**
 * Autopilot's check for a member whose keys have diverged from the rest of the cluster. A running
 * member compares the hash of its keys with those of the other members, and acts as
 * `decideComparison` says. It compares after the member's start, after an election or a change of
 * the CORRUPT alarms, and at intervals.
 *
 * A comparison makes every member hash all its keys, so the interval grows with the size of `db`.
 * The member acts only if two conclusive comparisons in a row have the same kind of result.
 */
import { backoffMs } from "../../base/backoff.ts";
import { kibibytes } from "../../base/units.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
} from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import type { Member } from "../../server/member/member.ts";
import { AutopilotError } from "../errors.ts";
import { REPEAT_WINDOW_MS } from "../recent-events.ts";
import type { Run } from "../run.ts";
import { listDirectoriesAside } from "../set-aside.ts";
import { runningOf, type SurveyResponse } from "../survey.ts";
import { isSameMember } from "../wanted-list.ts";
import { decideComparison, type Comparison } from "./decide-comparison.ts";
import { readHashes } from "./hashes.ts";

/**
 * The budget for hashing. Each member starts comparisons, and each comparison makes all members
 * hash their keys. The interval is chosen so that a member hashes at most this many bytes per
 * second on average. Hashing a mebibyte takes up to 10 ms.
 */
const HASHED_BYTES_PER_SECOND = kibibytes(512);

export class Comparisons {
  readonly #run: Run;
  readonly #member: Member;
  /** The number of comparisons so far. It selects the peer whose revision is compared. */
  #comparisonCount = 0;
  /** When the last comparison ended. */
  #endedAt = Number.NEGATIVE_INFINITY;
  /**
   * The number of comparisons in a row that were inconclusive, or found a problem. Each doubles the
   * pause before the next.
   */
  #retries = 0;
  /** The IDs in the CORRUPT alarms at the last round, joined by commas. */
  #lastAlarms = "";
  /** When the leader of the last comparison was elected. */
  #leaderSince: number | undefined;
  /** The kind of the last conclusive result; undefined if there was nothing to do. */
  #lastKind: Comparison["kind"] | undefined;
  /** Since when the hashes have differed without a majority; undefined if they do not. */
  #undecidedSince: number | undefined;

  constructor(run: Run, member: Member) {
    this.#run = run;
    this.#member = member;
  }

  /** Whether the last comparison has left nothing to do. */
  get isSettled(): boolean {
    return this.#retries === 0;
  }

  async onRound(responses: readonly SurveyResponse[]): Promise<void> {
    const { platform, journal } = this.#run.context;
    const { steering, leadership } = this.#member;

    // A change of the CORRUPT alarms makes a comparison due at once.
    const alarms = this.#corruptAlarms().join();
    if (alarms !== this.#lastAlarms) {
      this.#lastAlarms = alarms;
      this.#endedAt = Number.NEGATIVE_INFINITY;
      this.#retries = 0;
    }
    if (steering.members().length < 2) return journal.onWait("repair", undefined);
    if (!leadership.hasLeader || platform.clock.now() - this.#endedAt < this.#pauseMs()) return;

    this.#leaderSince = leadership.since;
    const decision = await this.#compare(responses);
    this.#endedAt = platform.clock.now();
    this.#retries = decision === undefined ? 0 : this.#retries + 1;
    if (decision?.kind === "unknown") return;

    const isUndecided =
      decision?.kind === "alarm" || (decision?.kind === "wait" && decision.cause === "undecided");
    this.#undecidedSince = isUndecided ? (this.#undecidedSince ?? this.#endedAt) : undefined;
    const isConfirmed = this.#lastKind === decision?.kind;
    this.#lastKind = decision?.kind;

    if (decision === undefined) {
      journal.onWait("repair", undefined);
    } else if (!isConfirmed) {
      // A new result is not acted on yet. Repeat the comparison after the shortest pause, to
      // confirm it.
      this.#retries = 1;
    } else if (decision.kind === "wait") {
      journal.onWait("repair", decision);
    } else {
      await this.#carryOut(decision);
    }
  }

  /** Returns the time from the end of the last comparison until the next comparison is due. */
  #pauseMs(): number {
    const { timing } = this.#run.context;
    const { maintenance, steering, leadership } = this.#member;
    const hashedBytes = maintenance.status().dbSizeInUse * steering.members().length;
    const intervalMs = Math.max(timing.checkMs, (1000 * hashedBytes) / HASHED_BYTES_PER_SECOND);
    if (this.#retries > 0) {
      return backoffMs({ firstMs: timing.busyRoundMs, maxMs: intervalMs }, this.#retries);
    }
    const hasNewLeader = leadership.since !== this.#leaderSince;
    return hasNewLeader ? intervalMs : Math.max(intervalMs, timing.calmCheckMs);
  }

  /** Returns the member IDs that CORRUPT alarms name. */
  #corruptAlarms(): bigint[] {
    const alarms = this.#member.maintenance.alarms();
    return alarms
      .filter(({ alarm }) => alarm === AlarmType.CORRUPT)
      .map(({ memberID }) => memberID);
  }

  async #compare(responses: readonly SurveyResponse[]): Promise<Comparison | undefined> {
    const member = this.#member;
    const { steering, memberId: selfId, clusterId } = member;
    const { platform, timing } = this.#run.context;
    const running = responses.filter(({ cluster }) => cluster?.clusterId === clusterId);
    const members = steering.members();
    const hasResponded = (peer: (typeof members)[number]): boolean =>
      running.some(
        (response) =>
          isSameMember(response, peer) && (runningOf(response)?.memberId ?? peer.id) === peer.id,
      );
    const peers = members.filter((peer) => peer.id !== selfId && hasResponded(peer));

    const attempt = this.#comparisonCount++;
    const hashes = await readHashes(this.#run, member, peers, attempt, member);
    const alarms = this.#corruptAlarms();
    const isRepaired = alarms.includes(selfId) && (await this.#wasRepaired());

    // If a member was added during the comparison, the members with equal hashes may no longer be a
    // majority.
    const hasNewMember = steering.members().some(({ id }) => !members.some((old) => old.id === id));
    if (hasNewMember) return { kind: "unknown" };
    return decideComparison({
      selfId,
      members: steering.members(),
      repairing: running.flatMap((response) =>
        response.report?.parts.includes("repair") ? runningOf(response)!.memberId : [],
      ),
      hashes,
      alarms,
      repaired: alarms.filter((id) => (id === selfId ? isRepaired : steering.isRemoved(id))),
      isOverdue: platform.clock.now() - (this.#undecidedSince ?? Infinity) >= timing.catchUpMs,
    });
  }

  /** Whether this member has moved damaged files aside within the last hour. */
  async #wasRepaired(): Promise<boolean> {
    const { platform, options } = this.#run.context;
    const directories = await listDirectoriesAside(
      platform.disk,
      layoutOf(options.dataDir, options.walDir),
    );
    return directories.some(
      ({ cause, at }) => cause === "damaged" && platform.clock.wallNow() - at < REPEAT_WINDOW_MS,
    );
  }

  async #carryOut(decision: Exclude<Comparison, { kind: "wait" | "unknown" }>): Promise<void> {
    const { maintenance } = this.#member;
    const { kind, reason } = decision;
    this.#run.context.journal.onAction("repair", kind === "repair" ? "stop" : kind, reason);
    switch (decision.kind) {
      case "disarm": {
        const action = AlarmRequest_AlarmAction.DEACTIVATE;
        await maintenance.alarm({ action, memberID: decision.id, alarm: AlarmType.CORRUPT });
        break;
      }
      case "alarm":
        await maintenance.raiseCorrupt(0n);
        break;
      case "repair":
        // The member must stop serving wrong keys. `Repairs` takes over when the run has ended.
        this.#run.fail(new AutopilotError("AUTOPILOT_DIVERGED", reason));
    }
  }
}
