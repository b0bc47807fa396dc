/**
 * Finds out which requests of a log were rejected, and which branch each transaction took.
 *
 * One quick pass decides what does not depend on keys (`admission.ts`). Only if that leaves a
 * wanted request open, the log is replayed, from entry 1 or from a database. Nothing is deduced
 * backwards from a database, as `undo` does: equal requests make that a guess.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import { RequestField } from "../../../base/proto/entry-parts.ts";
import type { TxnResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { mebibytes } from "../../../base/units.ts";
import { withHeldLog } from "../../../recovery/replay/held-log.ts";
import { replay, type ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { liveCopyOf, readOrCopy, type BaseFile } from "../../../recovery/replay/base-files.ts";
import { tableOf, withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
} from "../../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import { maybeRequestIn } from "../../undo/deduced/log-stretch.ts";
import { EntryFilter, type FilterOptions } from "../entry-filter.ts";
import type { LogSource } from "../log-source.ts";
import { Admission } from "./admission.ts";
import { KnownState } from "./known-state.ts";
import { isOpen, Marks } from "./marks.ts";

/** Beyond these sizes, following the keys takes more than some seconds, and is done only on request. */
const FOLLOWED_ENTRIES_MAX = 200_000;
const FOLLOWED_BYTES_MAX = mebibytes(512);

export interface OutcomeOptions extends FilterOptions {
  /** The entries that are wanted, with the filters. Others may stay unknown. */
  readonly fromIndex?: number | undefined;
  readonly toIndex?: number | undefined;
  /** An index up to which entries are known to be committed. */
  readonly committedTo?: number | undefined;
  /** Follows the keys in a log of any size. */
  readonly isThorough?: boolean;
  /** Path of a scratch file; another may be made beside it. They are removed at the end. */
  readonly scratch: string;
  readonly onProgress: (done: number, total: number) => void;
  /** Called between the chunks of the quick pass, which waits for it. */
  readonly onPause?: (done: number, total: number) => Promise<void>;
}

export interface Outcomes {
  /** Has the marks, and takes the entries that were appended since. */
  readonly admission: Admission;
  /** Whether marks are open that `isThorough` may decide. */
  readonly isCutShort: boolean;
  /** What could not be read, in sentences. */
  readonly problems: readonly string[];
}

/** @throws WalError `WAL_NOT_FOUND` */
export function readOutcomes(
  d: ReplayDependencies,
  source: LogSource,
  options: OutcomeOptions,
): Promise<Outcomes> {
  return withHeldLog(d, source.walDir, async (held) => {
    const { scratch } = options;
    try {
      return await new Reader(held, source, options).read();
    } finally {
      for (const path of [scratch, liveCopyOf(scratch)]) {
        await d.disk.removeFile(path).catch(() => undefined); // it usually does not exist
      }
    }
  });
}

class Reader {
  readonly #d: ReplayDependencies;
  readonly #source: LogSource;
  readonly #options: OutcomeOptions;
  readonly #problems = new Set<string>();
  #databases: BaseFile[] | undefined;

  constructor(d: ReplayDependencies, source: LogSource, options: OutcomeOptions) {
    this.#d = d;
    this.#source = source;
    this.#options = options;
  }

  async read(): Promise<Outcomes> {
    // A log that has everything since entry 1 needs no database, which may have to be copied.
    let pass = await this.#pass([], true);
    if (pass.admission.lacksState) pass = await this.#pass(await this.#readStates(), false);
    // Without its start, only many request IDs show that a process was Walnut.
    const { lacksSender, senders } = pass.admission;
    if (lacksSender && [...senders.values()].includes("clock")) {
      pass = await this.#pass(await this.#readStates(), false, senders);
    }
    const isCutShort = await this.#followKeys(pass);
    return { admission: pass.admission, isCutShort, problems: [...this.#problems] };
  }

  async #pass(
    states: readonly KnownState[],
    needsState: boolean,
    senders?: Admission["senders"],
  ): Promise<QuickPass> {
    const pass = new QuickPass(
      new Admission([new KnownState(), ...states], senders),
      this.#options,
      needsState,
    );
    await new LogReader(this.#d, this.#source.walDir, pass).read();
    pass.end();
    return pass;
  }

  async #readStates(): Promise<KnownState[]> {
    const states: KnownState[] = [];
    for (const { path } of await this.#findDatabases()) {
      await this.#orNoted(async () => {
        states.push(await withDatabaseFile(this.#d, path, (read) => new KnownState(tableOf(read))));
      });
    }
    return states;
  }

  /** Oldest first. */
  async #findDatabases(): Promise<BaseFile[]> {
    if (this.#databases !== undefined) return this.#databases;
    const found: BaseFile[] = [];
    for (const path of new Set([this.#source.base, this.#source.db])) {
      if (path === undefined || (await this.#d.disk.stat(path))?.kind !== "file") continue;
      await this.#orNoted(async () => {
        found.push(await readOrCopy(this.#d, path, liveCopyOf(this.#options.scratch)));
      });
    }
    this.#databases = found.filter((file) => file.consistentIndex > 0);
    return this.#databases.sort((a, b) => a.consistentIndex - b.consistentIndex);
  }

  /**
   * Replays the open entries from the newest start before them, and the rest from later ones.
   * Returns true if a replay was too large.
   */
  async #followKeys({ admission, first, bytes, open }: QuickPass): Promise<boolean> {
    if (open === undefined) return false;
    const indexOf = (base: BaseFile | undefined): number => base?.consistentIndex ?? 0;
    const bases = [undefined, ...(this.#databases ?? [])].filter(
      (base) => indexOf(base) >= first - 1,
    );
    let [next, isCutShort] = [open.first, false];
    for (const [at, base] of bases.entries()) {
      const last = Math.min(open.last, admission.replayableTo(indexOf(base)));
      const hasNewer = bases.slice(at + 1).some((newer) => indexOf(newer) < next);
      if (hasNewer || last < next || last <= indexOf(base)) continue;
      const stored = base === undefined ? 0 : ((await this.#d.disk.stat(base.path))?.size ?? 0);
      const isLarge =
        last - indexOf(base) > FOLLOWED_ENTRIES_MAX || bytes + stored > FOLLOWED_BYTES_MAX;
      if (isLarge && this.#options.isThorough !== true) isCutShort = true;
      else {
        await this.#orNoted(async () => {
          next = (await this.#replay(admission.marks, base, last)) + 1;
        });
      }
    }
    return isCutShort;
  }

  /** Returns the last entry to which the log led. */
  async #replay(marks: Marks, base: BaseFile | undefined, last: number): Promise<number> {
    const { scratch, onProgress } = this.#options;
    const committedTo = this.#databases?.at(-1)?.consistentIndex ?? 0;
    const { index } = await replay(this.#d, {
      walDir: this.#source.walDir,
      database: scratch,
      ...(base === undefined ? {} : { base: base.path }),
      to: { index: last },
      committedTo: Math.max(committedTo, this.#options.committedTo ?? 0),
      onProgress: ({ bytesDone, bytesTotal }) => onProgress(bytesDone, bytesTotal),
      onEntry: ({ entry, rejection, response }) => {
        if (entry.type !== EntryType.normal || !isOpen(marks.of(entry.index))) return;
        const succeeded = (response as Partial<TxnResponse> | undefined)?.succeeded;
        const branch = succeeded ? "then" : "else";
        const applied = succeeded === undefined ? "applied" : branch;
        marks.set(entry.index, rejection === undefined ? applied : `rejected:${rejection.code}`);
      },
    });
    return index;
  }

  /**
   * The requests can be shown without their outcomes, so a damaged database or a full `TMPDIR` is
   * no failure.
   */
  async #orNoted(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#problems.add(`the outcomes of some requests are not known: ${describeError(error)}`);
    }
  }
}

/** The first and the last wanted entry whose mark is open. */
interface Open {
  readonly first: number;
  readonly last: number;
}

class QuickPass extends IgnoringReceiver {
  readonly admission: Admission;
  /** The first entry, and the size of those up to the last wanted one. */
  first = 0;
  bytes = 0;
  open: Open | undefined;
  readonly #options: OutcomeOptions;
  readonly #filter: EntryFilter;
  readonly #needsState: boolean;
  /** Has `admitted` for the wanted entries whose outcome the keys can show. */
  readonly #wanted = new Marks();
  #commit = 0;

  /** @param needsState ends at the first entry for which no tables are known */
  constructor(admission: Admission, options: OutcomeOptions, needsState: boolean) {
    super();
    this.admission = admission;
    this.#options = options;
    this.#filter = new EntryFilter(options);
    this.#needsState = needsState;
  }

  override onCommit(index: number): void {
    this.#commit = index;
    this.admission.onCommit(index);
  }

  override onSnapshot(index: number): void {
    this.admission.onSnapshot(index);
  }

  override onEntry(entry: EntryFields, bytes: Uint8Array): void {
    const { admission } = this;
    const { index, dataStart, dataEnd } = entry;
    const { fromIndex = 0, toIndex = Infinity } = this.#options;
    this.first ||= index;
    if (!admission.onEntry(entry, bytes) || index > toIndex) return;
    this.bytes += dataEnd - dataStart;
    const { parts } = admission;
    if (index < fromIndex || parts.kind < RequestField.put) return;
    if (!admission.isPresuming && !isOpen(admission.marks.of(index))) return;
    if (parts.kind > RequestField.leaseRevoke || !this.#filter.mayMatch(parts, bytes)) return;
    if (parts.kind === RequestField.txn && this.#filter.needsRequest) {
      const request = maybeRequestIn(bytes.subarray(dataStart, dataEnd));
      if (request === undefined || !this.#filter.matches(request)) return;
    }
    if (parts.kind === RequestField.compaction && this.#filter.needsRequest) return;
    this.#wanted.set(index, "admitted");
  }

  override async onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    const { onPause, onProgress, toIndex = Infinity } = this.#options;
    onProgress(bytesRead, bytesTotal);
    await onPause?.(bytesRead, bytesTotal);
    if (this.#needsState && this.admission.lacksState) return false;
    return this.admission.isPresuming || Math.min(this.#commit, this.admission.last) < toIndex;
  }

  end(): void {
    const { admission } = this;
    admission.end();
    let [first, last] = [0, 0];
    for (const index of this.#wanted.indexes()) {
      if (index > admission.last || !isOpen(admission.marks.of(index))) continue;
      first ||= index;
      last = index;
    }
    this.open = first === 0 ? undefined : { first, last };
  }
}
