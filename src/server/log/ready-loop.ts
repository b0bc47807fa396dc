/**
 * The Ready loop, which carries out the decisions of raft. `#persist` alone defines the order of effects of a write.
 *
 * raft runs with asynchronous storage writes: each Ready sends its disk work to the append thread and its committed entries to the apply
 * thread, as messages that contain the responses to send when the work is done. Both "threads" are here: the WAL writer and the applier.
 * So entries are applied only when they are durable on this member, a leader sends its messages while its disk writes, and a follower
 * acknowledges only after its disk has synced.
 *
 * Batching: everything received during one turn of the event loop is put into one Ready, and the WAL writer collects everything that arrives
 * during a write into the next one. Nothing waits for a timer.
 */
import { SLICE_MS_MAX } from "../../base/limits.js";
import type { Clock } from "../../platform/clock.js";
import {
  equalHardStates,
  EMPTY_HARD_STATE,
  MessageType,
  type Entry,
  type HardState,
  type Message,
  type Snapshot,
} from "../../proto/raft.js";
import {
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  RaftError,
  type MemoryStorage,
  type RawNode,
  type ReadState,
  type SoftState,
} from "../../raft/index.js";
import type { SnapshotStore } from "../../snap/index.js";
import type { WalWriter } from "../../wal/index.js";
import type { Peers } from "../../membership/peer-transport.js";
import { logReceivedSnapshot } from "./received-snapshot.js";

/** Entries applied between two checks of the clock. */
const ENTRIES_PER_CLOCK_CHECK = 64;

export interface ReadyLoopDependencies {
  readonly memberId: bigint;
  readonly node: RawNode;
  /** The durable part of the log, as raft sees it. */
  readonly storage: MemoryStorage;
  readonly wal: WalWriter;
  readonly snapshots: SnapshotStore;
  readonly peers: Pick<Peers, "send">;
  readonly clock: Clock;
  /** Whether the save of this many entries is all that pending requests wait for. */
  readonly isAlone: (entryCount: number) => boolean;
}

export interface ReadyLoopEvents {
  /** Called at the end of a turn: passes the requests collected in it to raft. */
  flushProposals(): void;
  onSoftState(state: SoftState): void;
  onReadStates(states: readonly ReadState[]): void;
  onHardState(state: HardState): void;
  /** Applies an entry. Returns a promise for an entry that affects very many keys and takes several turns. */
  apply(entry: Entry): Promise<void> | undefined;
  /** Undefined if the state machine accepts more entries now; otherwise resolves when it may do so. */
  pauseBeforeApply(): Promise<void> | undefined;
  /** The entries in `[from, to)` were applied, in `tookMs` in total. */
  onAppliedBatch(entries: readonly Entry[], from: number, to: number, tookMs: number): void;
  /** All entries of a batch have been applied. */
  onApplied(): void;
  /** Sends a snapshot, including the database, to a follower that needs entries which the log no longer has. */
  sendSnapshot(message: Message): void;
  /** Resolves when no local snapshot is in progress, because a received one is about to replace the log. */
  beforeSnapshot(): Promise<void>;
  /** Replaces the state machine with a received snapshot. Its part of the log is durable, and nothing is being applied. */
  installSnapshot(snapshot: Snapshot): Promise<void>;
  /** The disk failed or an invariant was violated: the member must stop. Nothing is acknowledged after this. */
  onFailure(error: unknown): void;
}

export class ReadyLoop {
  readonly #dependencies: ReadyLoopDependencies;
  readonly #events: ReadyLoopEvents;
  readonly #applyQueue: Message[] = [];
  /** Set while a received snapshot is being saved and installed. Later writes depend on it, so they wait. */
  #installing: Promise<void> | undefined;
  #applied: (() => void)[] = [];
  #scheduled = false;
  #applying = false;
  #stopped = false;
  #writes = 0;
  #idle: (() => void)[] = [];

  constructor(dependencies: ReadyLoopDependencies, events: ReadyLoopEvents) {
    this.#dependencies = dependencies;
    this.#events = events;
  }

  /**
   * Call this after passing anything to raft. Its decisions are carried out at the end of the turn, together with those on the turn's other events.
   */
  schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#dependencies.clock.yield().then(
      () => {
        this.#scheduled = false;
        this.#guard(() => this.#carryOut());
      },
      (error: unknown) => this.#fail(error),
    );
  }

  /** Stops all further work, and resolves when no write is in flight and no entry is half applied. */
  async stop(): Promise<void> {
    this.#stopped = true;
    for (const resolve of this.#applied) resolve();
    await this.#longEntry?.catch(() => undefined); // the failure is reported elsewhere
    if (this.#writes > 0) await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  #carryOut(): void {
    const { node } = this.#dependencies;
    if (!this.#stopped) this.#events.flushProposals();
    while (!this.#stopped && node.hasReady()) {
      const ready = node.ready();
      if (ready.softState !== undefined) this.#events.onSoftState(ready.softState);
      if (ready.readStates.length > 0) this.#events.onReadStates(ready.readStates);
      const forOthers = ready.messages.filter(({ to }) => to !== LOCAL_APPEND_THREAD && to !== LOCAL_APPLY_THREAD);
      const outgoing = forOthers.filter(({ type }) => type !== MessageType.snapshot);
      if (outgoing.length > 0) this.#dependencies.peers.send(outgoing); // first, so that all members write to disk in parallel
      for (const message of ready.messages) {
        if (message.to === LOCAL_APPEND_THREAD) this.#startPersisting(message, forOthers.length === 0);
        else if (message.to === LOCAL_APPLY_THREAD) this.#applyQueue.push(message);
        else if (message.type === MessageType.snapshot) this.#events.sendSnapshot(message);
      }
    }
    this.#applySlice();
  }

  #startPersisting(message: Message, mayBeAlone: boolean): void {
    const alone = mayBeAlone && this.#applyQueue.length === 0 && this.#dependencies.isAlone(message.entries.length);
    this.#writes++;
    const { snapshot } = message;
    const before = this.#installing;
    const written =
      snapshot !== undefined
        ? this.#install(message, snapshot, before)
        : before === undefined
          ? this.#persist(message, alone)
          : before.then(() => this.#persist(message, false));
    // Writes after a snapshot keep their order: each waits for the previous one until the queue is empty.
    if (snapshot !== undefined || before !== undefined) this.#waitFor(written);
    written.then(
      () => this.#writeEnded(),
      (error: unknown) => {
        this.#fail(error);
        this.#writeEnded();
      },
    );
  }

  #waitFor(written: Promise<void>): void {
    const gate = written.catch(() => undefined); // reported by `#startPersisting`
    this.#installing = gate;
    void gate.then(() => {
      if (this.#installing === gate) this.#installing = undefined;
    });
  }

  #writeEnded(): void {
    this.#writes--;
    if (this.#writes > 0) return;
    const idle = this.#idle;
    this.#idle = [];
    for (const resolve of idle) resolve();
  }

  /** The order of effects of a write. The WAL completes saves in the order of their calls. */
  async #persist(message: Message, alone: boolean): Promise<void> {
    if (this.#stopped) return;
    const { wal, storage } = this.#dependencies;
    const hardState = hardStateOf(message);
    await wal.save(hardState, message.entries, { alone }); // durable before any member, including this one, counts it
    if (this.#stopped) return;
    this.#guard(() => {
      if (hardState !== undefined) {
        storage.setHardState(hardState);
        this.#events.onHardState(hardState);
      }
      storage.append(message.entries); // before the responses, on which the core drops its copy
      this.#deliver(message.responses);
    });
  }

  /**
   * The order of effects of a snapshot received from a leader. Its database is already durable, in a separate file beside `db`. A crash after any
   * step leaves a directory that opens: the old state is used until the log's hard state reaches the snapshot, then the new one. In that case
   * boot installs the database if this function did not.
   */
  async #install(message: Message, snapshot: Snapshot, before: Promise<void> | undefined): Promise<void> {
    const { wal, storage, snapshots } = this.#dependencies;
    const { metadata } = snapshot;
    const hardState = hardStateOf(message);
    await before; //                                              earlier writes first
    await this.#events.beforeSnapshot();
    if (this.#stopped) return;
    await snapshots.save(snapshot); //                            the file, before the record that refers to it
    await wal.sync(); //                                          earlier saves complete, so `storage` has the log's hard state
    if (this.#stopped) return;
    const logged = storage.initialState().hardState;
    await logReceivedSnapshot(wal, logged, { metadata, hardState: hardState ?? logged, entries: message.entries });
    if (this.#stopped) return;
    storage.applySnapshot(snapshot);
    if (hardState !== undefined) {
      storage.setHardState(hardState);
      this.#events.onHardState(hardState);
    }
    storage.append(message.entries);
    wal.releaseTo(metadata.index); //                             only now may older segments be deleted
    await this.#allApplied(); //                                  entries handed out before are older than the snapshot
    if (this.#stopped) return;
    await this.#events.installSnapshot(snapshot);
    if (this.#stopped) return;
    this.#guard(() => this.#deliver(message.responses)); //       acknowledges the snapshot to the leader
  }

  #allApplied(): Promise<void> {
    if (this.#applyQueue.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#applied.push(resolve));
  }

  #deliver(responses: readonly Message[]): void {
    const { memberId, peers } = this.#dependencies;
    const outgoing: Message[] = [];
    for (const response of responses) {
      if (response.to === memberId) this.#stepOwn(response);
      else outgoing.push(response);
    }
    if (outgoing.length > 0) peers.send(outgoing);
    this.schedule();
  }

  /**
   * Passes the response of this member's own disk to the core. If the member was removed meanwhile, the response is dropped, like that of any removed
   * peer.
   */
  #stepOwn(response: Message): void {
    try {
      this.#dependencies.node.step(response);
    } catch (error) {
      if (!(error instanceof RaftError) || error.code !== "RAFT_PEER_UNKNOWN") throw error;
    }
  }

  /** Applies queued entries in slices, so that heartbeats are sent on time, and no faster than the state machine accepts them. */
  #applySlice(): void {
    if (this.#applying) return;
    const { clock } = this.#dependencies;
    let now = clock.now();
    const until = now + SLICE_MS_MAX / 2; // reading requests takes the other half of a turn
    for (let message = this.#applyQueue[0]; message !== undefined; message = this.#applyQueue[0]) {
      while (this.#applyFrom < message.entries.length) {
        const pause = this.#events.pauseBeforeApply() ?? (now >= until ? clock.yield() : undefined);
        if (pause !== undefined) {
          this.#continueAfter(pause);
          return;
        }
        const from = this.#applyFrom;
        const to = Math.min(from + ENTRIES_PER_CLOCK_CHECK, message.entries.length);
        const began = now;
        for (let position = from; position < to; position++) {
          if (this.#stopped) return;
          const longEntry = this.#events.apply(message.entries[position]!);
          if (longEntry === undefined) continue;
          if (position > from) this.#events.onAppliedBatch(message.entries, from, position, clock.now() - began);
          this.#applyFrom = position + 1;
          this.#continueAfter(this.#finishLongEntry(longEntry, message.entries, position));
          return;
        }
        this.#applyFrom = to;
        now = clock.now();
        this.#events.onAppliedBatch(message.entries, from, to, now - began);
      }
      this.#applyFrom = 0;
      this.#applyQueue.shift();
      this.#deliver(message.responses);
      this.#events.onApplied();
    }
    const waiting = this.#applied;
    this.#applied = [];
    for (const resolve of waiting) resolve();
  }

  /** Number of applied entries of the first queued message. */
  #applyFrom = 0;
  /** The entry that is being applied over several turns. */
  #longEntry: Promise<void> | undefined;

  async #finishLongEntry(longEntry: Promise<void>, entries: readonly Entry[], position: number): Promise<void> {
    const { clock } = this.#dependencies;
    const began = clock.now();
    this.#longEntry = longEntry;
    try {
      await longEntry;
    } finally {
      this.#longEntry = undefined;
    }
    this.#events.onAppliedBatch(entries, position, position + 1, clock.now() - began);
  }

  #continueAfter(pause: Promise<void>): void {
    this.#applying = true;
    pause.then(
      () => {
        this.#applying = false;
        this.#guard(() => this.#applySlice());
      },
      (error: unknown) => this.#fail(error),
    );
  }

  /** Any exception stops the member, because its state may be half changed. */
  #guard(work: () => void): void {
    if (this.#stopped) return;
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#events.onFailure(error);
  }
}

/** The hard state in a storage message: all three fields, or undefined if nothing changed. */
function hardStateOf(message: Message): HardState | undefined {
  const state = { term: message.term, vote: message.vote, commit: message.commit };
  return equalHardStates(state, EMPTY_HARD_STATE) ? undefined : state;
}
