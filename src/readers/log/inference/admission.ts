/**
 * Decides which requests of a log the server has admitted, without knowing any key. A request is
 * admitted if no permission check and no alarm has rejected it. This is the first step of the
 * inference (`infer-outcomes.ts`).
 *
 * Most rejections depend only on four small tables: users and roles, alarms, leases, and members.
 * This file follows a log with such tables (`admission-tables.ts`), and gives each entry a mark,
 * which says what is known about its outcome (`marks.ts`).
 *
 * The tables come from a `KnownState`: that of a new cluster, or that of a database. From the
 * state's index on, the tables are exact. For earlier entries, a database's tables are presumed to
 * have been the same, which is right unless an entry in between has changed them. If an entry may
 * have changed them, the marks before it are withdrawn, and become `unknown`. The same happens if
 * the log ends before the database's index.
 */
import { RequestField } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import type { LogEntry } from "../entries/log-entry.ts";
import { RequestTimes, type TimeSource } from "../times/request-times.ts";
import { AdmissionTables, isAuthKind } from "./admission-tables.ts";
import type { KnownState } from "./known-state.ts";
import { Marks, type Mark } from "./marks.ts";

/** The caller passes in the entries in the order of the log. */
export class Admission {
  readonly marks: Marks = new Marks();
  /** Whether a mark is unknown because the log had not shown yet whether etcd or Walnut wrote it. */
  lacksSender = false;

  /** The states that were not used yet, oldest first. */
  #states: readonly KnownState[];
  /**
   * The tables for the next entry. They are undefined until a state is taken, and after
   * `#dropTables`.
   */
  #tables: AdmissionTables | undefined;
  /**
   * Maps the index of each state to the first later entry at which a replay from that state may
   * differ from what really happened.
   */
  readonly #divergences: Map<number, number>;

  /**
   * Tells from the request IDs whether Walnut or etcd has received a request. Its `source` is
   * `clock` for Walnut, `counter` for etcd, or `unknown`. Its times are not used here.
   */
  readonly #senders = new RequestTimes(0);
  /** The index of the last entry that was followed. */
  #lastIndex = 0;

  /**
   * @param states the available states, oldest first
   * @param senders the `senders` of an earlier pass over the same log
   */
  constructor(states: readonly KnownState[], senders: ReadonlyMap<number, TimeSource> = new Map()) {
    this.#states = states;
    this.#divergences = new Map(states.map(({ index }) => [index, Infinity]));
    this.#senders.assume(senders);
  }

  /**
   * For each member whose process started before the log begins, whether its request IDs show that
   * the process is Walnut (`../times/request-times.ts`).
   */
  get senders(): ReadonlyMap<number, TimeSource> {
    return this.#senders.sources();
  }

  /**
   * Returns the last entry up to which a replay from a state shows what really happened. etcd may
   * have applied the entry after it, although Walnut's applier rejects that entry.
   */
  replayableTo(stateIndex: number): number {
    return (this.#divergences.get(stateIndex) ?? 0) - 1;
  }

  /** After the first entries of a restored log, the tables are not those of a new cluster. */
  onRestore(): void {
    this.#noteDivergence(this.#lastIndex);
    this.#dropTables();
  }

  /** Marks the next entry. A follower of a log can also get an entry that replaces an earlier one. */
  follow(entry: LogEntry): Mark {
    const { index, term } = entry;

    // 1. Missing or replaced entries may have changed the tables.
    const isAfterGap = index > this.#lastIndex + 1;
    if (isAfterGap || index <= (this.#tables?.lastChangeIndex ?? 0)) this.#dropTables();
    this.#lastIndex = index;

    // 2. Mark the entry.
    if (this.#tables === undefined) this.#takeNextState(index);
    const tables = this.#tables;
    const mark = this.#markOf(entry, tables);
    this.marks.set(index, mark);

    // 3. At the database's own last entry, the presumed tables become exact. `stateTerm` is 0 if
    //    the database does not store a term. If the terms differ, the database has applied a
    //    different entry at this index.
    if (tables?.state.index === index) {
      const stateTerm = tables.state.term;
      if (stateTerm === 0 || stateTerm === term) tables.confirm(index);
    }
    return mark;
  }

  /** Withdraws the marks that are still only presumed. Call it at the end of the log. */
  end(): void {
    if (this.#tables?.isExact === false) this.#dropTables();
  }

  /** Notes that a replay from any earlier state may go wrong at this entry. */
  #noteDivergence(index: number): void {
    for (const [stateIndex, divergence] of this.#divergences) {
      if (stateIndex < index && index < divergence) this.#divergences.set(stateIndex, index);
    }
  }

  /** Gives up tables that can no longer be trusted. The next entry takes the next state. */
  #dropTables(): void {
    this.#tables?.withdrawMarks(this.#lastIndex + 1);
    this.#tables = undefined;
  }

  /** Makes tables from the oldest unused state that has applied every entry before `index`. */
  #takeNextState(index: number): void {
    const position = this.#states.findIndex((state) => state.index >= index - 1);
    if (position < 0) {
      this.#states = [];
      return;
    }
    this.#tables = new AdmissionTables(this.#states[position]!, this.marks, index);
    this.#states = this.#states.slice(position + 1);
  }

  #markOf({ type, index, data, parts }: LogEntry, tables: AdmissionTables | undefined): Mark {
    if (type !== EntryType.normal) return tables?.followConfChange(index, data) ?? "unknown";
    if (parts === undefined) return data.length === 0 ? "unconditional" : "unknown";
    this.#senders.read(parts, data);

    const { kind } = parts;
    const isAuth = isAuthKind(kind);
    // `kind` is a field number of `InternalRaftRequest`. From `put` to `alarm`, these are the
    // writes of keys, compactions, grants and revocations of leases, and alarms. Any other request,
    // unless it is about authentication, is `unconditional`: it is never rejected.
    const concernsTables = isAuth || (kind >= RequestField.put && kind <= RequestField.alarm);
    if (!concernsTables) return "unconditional";

    // etcd may skip permission checks during an alarm, and only exact tables rule out an alarm.
    const mayBeEtcd = this.#senders.source !== "clock";
    if (mayBeEtcd && tables?.isExact !== true) this.#noteDivergence(index);
    if (tables === undefined) return kind === RequestField.alarm ? "unconditional" : "unknown";

    tables.mayBeEtcd = mayBeEtcd;
    const verdict = tables.followRequest(index, kind, data);
    // The verdict `diverges` says that the tables may differ from what the server really did.
    if (verdict !== "diverges") return verdict;

    this.#noteDivergence(index);
    if (this.#senders.source === "unknown") this.lacksSender = true;
    // The users and roles are no longer known.
    if (isAuth) this.#dropTables();
    return "unknown";
  }
}
