/** All that can happen next in a world. Each move changes the copy that it is given. */
import type { NewestTimeline } from "../../../src/backup/continuous/writing/attach/newest-timeline.ts";
import {
  causeOf,
  mayContinue,
  relationToBackup,
  stateOf,
  tenureOf,
  viewOf,
} from "../../../src/backup/continuous/writing/attach/finding.ts";
import { nextTimelineRecord } from "../../../src/backup/continuous/writing/attach/begin-timeline.ts";
import type { TimelineRecord } from "../../../src/backup/continuous/format/records.ts";
import {
  type Addressee,
  OWNER_SILENT_MS,
  type OwnerReply,
} from "../../../src/backup/service/contract.ts";
import {
  answersAs,
  AT_START,
  type Effect,
  isConflict,
  type OwnershipEvent,
} from "../../../src/backup/service/ownership.ts";
import type { Random } from "../../../src/base/platform/random.ts";
import { takesEntries } from "./behind.ts";
import {
  countsOf,
  ELSEWHERE,
  factsOf,
  HERE,
  isPrefix,
  NO_NOTES,
  positionAfter,
  timelineId,
  timelineOf,
} from "./world.ts";
import type { Cluster, Rules, World } from "./world.ts";

const NO_RANDOM = { random: { bytes: () => new Uint8Array(0) } as unknown as Random };

/** Makes the moves of one cluster, in a copy of a world. */
export class Actor {
  readonly world: World;
  readonly c: Cluster;
  readonly #rules: Rules;

  constructor(rules: Rules, world: World, at: number) {
    this.#rules = rules;
    this.c = { ...world.clusters[at]! };
    this.world = { ...world, clusters: world.clusters.with(at, this.c) };
  }

  /** @param kinds a letter for each entry; an election or a forced removal begins a term */
  append(kinds: string): void {
    const { c } = this;
    for (const kind of kinds) {
      const [term, id] = [
        Number.parseInt(c.log.at(-1)!),
        c.log.length * 2 + (c.name === "A" ? 1 : 0),
      ];
      c.log = [...c.log, "ef".includes(kind) ? `${term + 1}${kind}` : `${term}${kind}${id}`];
    }
  }

  /**
   * A member that has only followed so far becomes the leader. It lacks the files that only its
   * predecessor has.
   */
  elect(): void {
    const { startIndex } = this.c;
    this.stop();
    Object.assign(this.c, {
      mode: "serving",
      startIndex,
      rejectionNote: undefined,
      uncheckedAfter: undefined,
    });
    this.#step({ kind: "role", isFollower: true });
    this.append("e");
  }

  stop(): void {
    const lost = { chain: undefined, startIndex: undefined, isCut: undefined };
    Object.assign(this.c, { mode: "down", process: AT_START, ...lost });
  }

  start(hasStore: boolean, isForced = false): void {
    const { c, world } = this;
    if (hasStore && !this.#mayStart(isForced)) {
      c.mode = "held";
      return;
    }
    const isOwn = hasStore && isPrefix(world.backup.log, c.log);
    if (isOwn) c.uncheckedAfter = undefined;
    if (isForced && isOwn && !this.#isCleared({ clusterId: c.clusterId, needsLeader: true })) {
      return;
    }
    if (isForced) c.voters = c.voters.slice(0, 1);
    if (!hasStore && c.voters.length === 1) c.uncheckedAfter ??= c.log.length;
    this.append(isForced ? "fep" : "ep");
    [c.mode, c.startIndex] = ["serving", c.log.length];
  }

  /** `walnut autopilot continue`. */
  order(isWritable: boolean): void {
    const { c, world } = this;
    c.takesOver = [...(c.takesOver ?? []), stateOf(world.backup)];
    c.conflict = tenureOf(world.backup);
    if (isWritable) this.seal(!mayContinue(factsOf(this.#rules, world, c)));
    [c.orderedAt, c.orderedBeside] = [world.handOvers, world.backup.log];
    this.start(true);
  }

  seal(isForTwin: boolean): void {
    const { backup } = this.world;
    const seal = { successor: this.c.clusterId, cause: "hand-over", isForTwin } as const;
    if (backup.head.successor === seal.successor && (isForTwin || !backup.head.isForTwin)) return;
    this.world.backup = {
      ...backup,
      sealedFor: this.c.name,
      head: { ...backup.head, ...seal, sequence: backup.head.sequence + 1 },
    };
    this.world.handOvers++;
  }

  /** One round of the writer. A new question stays open until the next round. */
  upload(): void {
    const { c, world } = this;
    if (c.chain === this.#end) return this.#appendFrame();
    const facts = factsOf(this.#rules, world, c);
    const view = viewOf(facts);
    const counts = isConflict(view.finding) ? countsOf(world, c) : undefined;
    const effects = [...this.#step({ kind: "look", ...view, counts })];
    const { question } = c.process;
    if (effects.includes("ask") && !question!.isNew) {
      effects.push(...this.#step({ kind: "reply", ...this.#reply(question!.to) }));
    }
    const note = { ...facts.newest!.end, clusterId: view.owner.clusterId };
    c.chain = undefined;
    for (const effect of effects) {
      if (effect === "note-answer") c.rejectionNote = { ...note, timelineId: view.tenure };
      if (effect === "reject") c.rejectedAt = world.handOvers;
      if (effect === "begin") this.#begin(c, causeOf(facts));
      if (effect !== "begin" && effect !== "continue") continue;
      this.#step({ kind: "attached", tenure: tenureOf(world.backup) });
      c.conflict = undefined;
      c.uncheckedAfter = undefined;
      c.rejectedAt = undefined;
      c.orderedAt = undefined;
      c.orderedBeside = undefined;
      this.#appendFrame();
    }
    c.conflict = c.process.conflict ?? c.conflict;
  }

  clone(voters: Cluster["voters"]): void {
    const copy = new Actor(this.#rules, this.world, 0);
    copy.stop();
    this.world.clusters.push({
      ...copy.c,
      name: "B",
      voters: voters.slice(0, this.c.voters.length),
    });
  }

  restore(voters: Cluster["voters"], isAutomatic = false): void {
    const { timeline, head } = this.world.backup;
    const restoreNote = { timelineId: timeline.record.id, sequence: head.sequence, clusterId: "b" };
    const b: Cluster = {
      ...NO_NOTES,
      name: "B",
      clusterId: "b",
      log: ["1p2"],
      voters,
      mode: "down",
      process: AT_START,
      restoreNote,
    };
    if (isAutomatic && !this.#isCleared({ clusterId: "a", needsLeader: false }, b)) return;
    if (isAutomatic) this.#begin(b, "restore");
    this.world.clusters.push(b);
  }

  get #end(): string {
    return `${this.world.backup.timeline.record.number} ${this.world.backup.head.sequence}`;
  }

  #step(event: OwnershipEvent): readonly Effect[] {
    const { state, effects } = this.#rules.step(this.c.process, event);
    this.c.process = state;
    return effects;
  }

  #mayStart(isForced: boolean): boolean {
    const { c, world } = this;
    const [{ backup }, tenure] = [world, tenureOf(world.backup)];
    const relation = relationToBackup(factsOf(this.#rules, world, c));
    const canRead = relation === "behind" && c.log.length >= backup.timeline.record.start.index;
    if (canRead && isPrefix(c.log, backup.log) && takesEntries(this.#rules, backup, c, isForced)) {
      c.log = backup.log;
      return this.#mayStart(isForced);
    }
    const hasDiverged = viewOf(factsOf(this.#rules, world, c)).finding === "parted";
    const event = { kind: "start", relation, isKnown: c.conflict === tenure, hasDiverged } as const;
    return this.#rules.step(AT_START, event).state.phase !== "rejected";
  }

  #isCleared(owner: Addressee, asker = this.c): boolean {
    const { state } = this.#rules.step(AT_START, { kind: "want", owner });
    return (
      this.#rules.step(state, { kind: "reply", ...this.#reply(owner, asker) }).state.phase ===
      "cleared"
    );
  }

  #reply({ clusterId, needsLeader }: Addressee, asker = this.c): OwnerReply {
    const other = this.world.clusters.find(
      (each) => each !== asker && each.clusterId === clusterId && !each.isCut,
    );
    let by: OwnerReply["answeredBy"];
    if (other?.mode === "serving") by = answersAs(other.process, true);
    else if (other?.mode === "held") by = "member";
    return {
      answeredBy: needsLeader && by === "member" ? undefined : by,
      silentMs: OWNER_SILENT_MS,
    };
  }

  #begin(c: Cluster, cause: TimelineRecord["cause"]): void {
    const { world } = this;
    const content = { clusterId: c.clusterId, cause, start: positionAfter({}, c) };
    const record = nextTimelineRecord(
      NO_RANDOM,
      world.backup as unknown as NewestTimeline,
      content,
    );
    const number = world.backup.timeline.record.number + 1;
    if (cause !== "gap" && world.backup.sealedFor !== c.name) world.handOvers++;
    world.former = cause === "restore" ? world.backup : undefined;
    world.backup = timelineOf(c, { ...record, number, id: timelineId(number) });
  }

  #appendFrame(): void {
    const { c, world } = this;
    const { timeline, head, log, votersAt } = world.backup;
    const added = c.log.slice(log.length);
    if (added.length > 0) {
      world.backup = {
        timeline,
        head: {
          sequence: head.sequence + 1,
          position: positionAfter(head.position, c),
          successor: undefined,
        },
        log: [...log, ...added],
        votersAt: [...votersAt, ...added.map(() => c.voters)],
        writer: c.name,
      };
    }
    c.chain = this.#end;
  }
}

type Condition = (c: Cluster, world: World) => boolean | undefined;
const serves: Condition = (c) => c.mode === "serving";
const isDown: Condition = (c) => c.mode === "down";
const isHeld: Condition = (c) => c.mode === "held";
const canForce: Condition = (c) => c.mode === "down" && c.voters.length > 1;
const isAlone: Condition = (_, world) => world.clusters.length === 1;

export const MOVES: readonly (readonly [
  name: string,
  isPossible: Condition,
  make: (actor: Actor) => unknown,
])[] = [
  ["writes", serves, (a) => a.append("w")],
  ["elects", (c) => c.mode === "serving" && c.voters.length > 1 && !c.isCut, (a) => a.elect()],
  ["uploads", (c) => c.mode === "serving" && !c.isCut, (a) => a.upload()],
  [
    "loses or regains the store",
    serves,
    ({ c }) => {
      c.isCut = c.isCut ? undefined : true;
    },
  ],
  ["stops", (c) => c.mode !== "down", (a) => a.stop()],
  ["starts", (c) => c.mode !== "serving", (a) => a.start(true)],
  ["starts without the store", isDown, (a) => a.start(false)],
  ["is forced", canForce, (a) => a.start(true, true)],
  ["is forced without the store", canForce, (a) => a.start(false, true)],
  ["is told to continue", isHeld, (a) => a.order(true)],
  ["is told to continue while the store is read-only", isHeld, (a) => a.order(false)],
  ["is handed the backup", (c) => c.process.phase === "rejected", (a) => a.seal(false)],
  ["is cloned at its addresses", isAlone, (a) => a.clone(HERE)],
  ["is cloned elsewhere", isAlone, (a) => a.clone(ELSEWHERE)],
  ["is restored at its addresses", isAlone, (a) => a.restore(HERE)],
  ["is restored elsewhere", isAlone, (a) => a.restore(ELSEWHERE)],
  ["is restored by autopilot", isAlone, (a) => a.restore(HERE, true)],
];
