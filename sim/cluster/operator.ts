/**
 * Changes the members of a simulated cluster: adds, removes, replaces and promotes them, and
 * transfers leadership, one change at a time.
 *
 * A change with an unknown result may still take effect. The result is determined at the end, when
 * all members are reachable: a member that was not started yet is started, and a machine that is
 * not a member any more is removed. The former requires the member list of any member, because the
 * others may need the vote of the missing one; the latter requires that of a majority.
 */
import type { Member as ClusterMember } from "../../src/storage/membership/member.ts";
import type { Member } from "../../src/server/member/member.ts";
import type { SeededRandom } from "../../src/base/test-support/seeded-random.ts";
import type { Cluster, ClusterEnvironment } from "./cluster.ts";
import type { Machine } from "./machine.ts";
import { peerUrlOf } from "./peer-transport.ts";
import { countOf } from "./situations.ts";

export type Reconfiguration = "add" | "remove" | "replace" | "promote" | "move-leader";

/** Maximum time to wait for a response. */
const ANSWER_MS_MAX = 12_000;
/** Interval for checking whether a member is serving. */
const ROUND_MS = 1_000;
/** Maximum number of machines in a cluster. */
const MACHINES_MAX = 7;

export class Operator {
  readonly #environment: ClusterEnvironment;
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  #busy = false;
  #kind: Reconfiguration | undefined;
  #unanswered = false;
  #names: number;

  constructor(
    environment: ClusterEnvironment,
    cluster: Cluster,
    members: number,
    random: SeededRandom,
  ) {
    this.#environment = environment;
    this.#cluster = cluster;
    this.#random = random;
    this.#names = members;
  }

  /** Whether a change is in progress. */
  get isBusy(): boolean {
    return this.#busy;
  }

  /** Whether a change of members without a response may still take effect. */
  get mayChangeYet(): boolean {
    return this.#unanswered;
  }

  /** Whether it is changing the members and does not know the result yet. */
  get changesMembers(): boolean {
    return this.#busy && this.#kind !== "move-leader";
  }

  /** Begins a change, unless one is in progress. */
  begin(kind: Reconfiguration, machine: Machine): void {
    if (this.#busy) return;
    this.#busy = true;
    this.#kind = kind;
    void this.#carryOut(kind, machine).finally(() => {
      this.#busy = false;
    });
  }

  async #carryOut(kind: Reconfiguration, machine: Machine): Promise<void> {
    switch (kind) {
      case "add":
        if (this.#cluster.machines.length < MACHINES_MAX) {
          await this.#add(`m${++this.#names}`, this.#random.oneIn(2));
        }
        return;
      case "remove":
        await this.#remove(machine);
        return;
      case "replace":
        if (!(await this.#remove(machine))) return;
        this.#cluster.wipe(machine);
        await this.#add(machine.name, false);
        return;
      case "promote":
        await this.#promote();
        return;
      case "move-leader":
        await this.#moveLeader();
    }
  }

  async #add(name: string, isLearner: boolean): Promise<void> {
    // The new voter would be another missing one.
    if (this.#cluster.machines.some(({ damaged }) => damaged !== undefined)) return;
    // As in etcd, a new member is rejected while the cluster has no version; and the members that
    // must determine it may need its vote.
    const { network } = this.#environment;
    if (
      !this.#cluster.serving.some(({ name }) =>
        /^\d/.test(network.receiverOn(name)?.versions().cluster ?? ""),
      )
    ) {
      return;
    }
    const members = await this.#ask((member) =>
      member.cluster
        .memberAdd({ peerUrls: [peerUrlOf(name)], isLearner })
        .then((answer) => answer.members),
    );
    if (members === undefined) {
      this.#unanswered = true;
      return;
    }
    this.#count(isLearner ? "learners added" : "members added");
    this.#cluster.join(name, members);
  }

  /** Returns whether the member is known to be removed. */
  async #remove(machine: Machine): Promise<boolean> {
    const { memberId } = machine;
    const voters =
      this.#cluster.serving[0]?.process?.member?.observe().confState.voters.length ?? 0;
    // Two voters become one only by an earlier change that arrives late. `last-voter.long.test.ts` and
    // the runs with autopilot do it on purpose.
    if (memberId === undefined || voters < 3) return false;
    // A member with a corrupted disk counts as lost: no intact one is removed before it is
    // replaced.
    if (
      machine.damaged === undefined &&
      this.#cluster.machines.some(({ damaged }) => damaged !== undefined)
    ) {
      return false;
    }
    machine.mayBeRemoved = true;
    const members = await this.#ask((member) =>
      member.cluster.memberRemove(memberId).then((answer) => answer.members),
    );
    // The last voter may still need the removed one, which is left to end by itself
    // (docs/reference/autopilot.md#operating-without-autopilot).
    const isNeeded = members?.filter(({ isLearner }) => !isLearner).length === 1;
    if (members === undefined || isNeeded || members.some(({ id }) => id === memberId)) {
      this.#unanswered = true;
      return false;
    }
    this.#count("members removed");
    this.#environment.counts.add(countOf("a member was removed"));
    this.#cluster.giveUp(machine);
    return true;
  }

  async #promote(): Promise<void> {
    const members = await this.#ask((member) =>
      member.cluster.memberList(false).then((answer) => answer.members),
    );
    const learner = members?.find(({ isLearner }) => isLearner);
    if (learner === undefined) return;
    const promoted = await this.#ask((member) =>
      member.cluster.memberPromote(learner.id).then((answer) => answer.members),
    );
    if (promoted === undefined) return;
    this.#count("learners promoted");
    this.#environment.counts.add(countOf("a learner was promoted"));
  }

  async #moveLeader(): Promise<void> {
    const leader = this.#cluster.leader();
    const target = this.#random.pick(this.#cluster.machines).memberId;
    if (leader === undefined || target === undefined) return;
    const moved = await this.#ask(
      (member) => member.cluster.moveLeader(target).then(() => []),
      leader,
    );
    if (moved !== undefined) this.#count("leadership moved");
  }

  /**
   * Makes members and machines consistent after all faults have ended. Resolves when a member is
   * serving and they are the same.
   */
  async settle(): Promise<void> {
    for (;;) {
      this.#startMissing();
      if (this.#cluster.serving.length === 0) {
        await this.#environment.scheduler.sleep(ROUND_MS, undefined);
        continue;
      }
      const lost = this.#cluster.machines.find(needsReplacement);
      if (lost !== undefined) await this.#carryOut("replace", lost);
      const members = await this.#ask((member) =>
        member.cluster.memberList(true).then((answer) => answer.members),
      );
      if (members !== undefined && this.#isSettled(members)) return;
    }
  }

  /**
   * Starts the members that were not started yet, according to the running member with the highest
   * commit index.
   */
  #startMissing(): void {
    const [newest] = this.#cluster.running.sort(
      (a, b) => b.durableLog.state.commit - a.durableLog.state.commit,
    );
    const members =
      newest === undefined
        ? undefined
        : this.#environment.network.receiverOn(newest.name)?.members();
    for (const { id, peerUrls } of members ?? []) {
      const name = machineNameIn(peerUrls);
      const known = this.#cluster.everyMachine.find((machine) => machine.name === name);
      // A member that ran before and was removed; this member has not applied that yet.
      if (known?.memberId === id || known?.formerIds.has(id) === true) continue;
      this.#cluster.join(name, members!);
    }
  }

  #isSettled(members: readonly ClusterMember[]): boolean {
    const gone = this.#cluster.machines.filter((machine) => {
      const isMember = members.some(
        ({ id, peerUrls }) =>
          id === machine.memberId ||
          (machine.memberId === undefined && hasUrl(peerUrls, machine.name)),
      );
      return !isMember;
    });
    for (const machine of gone) this.#cluster.giveUp(machine);
    for (const { peerUrls } of members) {
      const name = machineNameIn(peerUrls);
      if (this.#cluster.machines.some((machine) => machine.name === name)) continue;
      this.#cluster.join(name, members);
    }
    return true;
  }

  /**
   * Calls a serving member; undefined when it rejects the call, does not respond in time, or there
   * is none.
   */
  async #ask<Answer>(
    call: (member: Member) => Promise<Answer>,
    machine?: Machine,
  ): Promise<Answer | undefined> {
    const { serving } = this.#cluster;
    const { scheduler } = this.#environment;
    await scheduler.sleep(1 + this.#random.below(50), undefined);
    const process = (machine ?? (serving.length === 0 ? undefined : this.#random.pick(serving)))
      ?.process;
    if (process?.member === undefined || process.failure !== undefined) return undefined;
    const timeout = scheduler.sleep(ANSWER_MS_MAX, undefined).then(() => undefined);
    const answer = call(process.member).catch(() => undefined);
    return Promise.race([answer, timeout]);
  }

  #count(what: string): void {
    this.#environment.counts.add(what);
    const { machines } = this.#cluster;
    const apart = machines.some((a) =>
      machines.some((b) => this.#environment.network.isCut(a.name, b.name)),
    );
    if (apart) this.#environment.counts.add(`situation: ${what} during a partition`);
    if (machines.some(({ process }) => process === undefined)) {
      this.#environment.counts.add(`situation: ${what} while one is down`);
    }
  }
}

/**
 * A member that fails to start; or one with a corrupted `db`, because it is unknown when it will
 * read that part.
 */
function needsReplacement({ damaged, process }: Machine): boolean {
  return damaged === "db" || (damaged !== undefined && process?.member === undefined);
}

function machineNameIn(peerUrls: readonly string[]): string {
  return /^http:\/\/([^:]+):/.exec(peerUrls[0]!)![1]!;
}

function hasUrl(urls: readonly string[], name: string): boolean {
  return urls.includes(peerUrlOf(name));
}
