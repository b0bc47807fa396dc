/**
 * Makes commits to the database file durable, one after another, in the background. Each commit
 * arrives with its pages allocated (`commit-plan.ts`), and creates a new state.
 *
 * The danger is a power failure in the middle of a commit. The file must then open with either the
 * previous state or the new state. That holds because a commit writes only pages that the previous
 * state does not use, and switches to the new state with a single meta page, after everything else
 * is synced. `#writeQueued` has the steps.
 *
 * When any step fails, the database is _poisoned_: all waiting commits fail, and nothing more is
 * written. A failed sync is never retried, because the kernel may have dropped the pages.
 */
import { describeError } from "../../../base/errors.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { PlannedCommit } from "./commit-plan.ts";
import type { BoltDependencies, DatabaseSettings, OpenedFile } from "../database-inputs.ts";
import { BoltError } from "../errors.ts";
import type { Meta } from "../format/format.ts";
import type { Node } from "../tree/node.ts";
import type { PageStore } from "../cache/page-store.ts";
import { PageWriter } from "./page-writer.ts";
import type { State } from "../transaction.ts";
import { sumAfter } from "../format/tree-sum.ts";

interface QueuedCommit {
  readonly commit: PlannedCommit;
  /** Settles the promise that `WriteTransaction.commit` has returned. */
  readonly outcome: PromiseWithResolvers<void>;
}

export class CommitQueue {
  readonly #file: DiskFile;
  readonly #path: string;
  readonly #settings: DatabaseSettings;
  readonly #pages: PageStore;
  readonly #writer: PageWriter;
  readonly #log: Log;

  /** The meta of the state with which the file was opened. */
  readonly #openedMeta: Meta;
  /** Whether the other meta page has a newer state, which the caller chose not to open. */
  readonly #hasNewerMeta: boolean;
  /** The work of `makeOpenedStateDurable`, once it has begun. */
  #openedMetaRewrite: Promise<void> | undefined;

  /** The commits that are not durable yet, oldest first. The first is being written. */
  readonly #queue: QueuedCommit[] = [];
  /** The running `#writeQueued`, which never rejects; undefined while the queue is idle. */
  #writeLoop: Promise<void> | undefined;
  /** Counts the syncs of data pages and the writes of meta pages, for `pendingWrite`. */
  #completedSyncs = 0;
  #durableState: State;
  /**
   * The leaves of the last durable commit. When the next commit is durable, they are evicted,
   * unless the cache has replaced them with encoded pages.
   */
  #newestLeaves: readonly Node[] = [];
  #failure: BoltError | undefined;
  /** The callers of `untilDurable`. They are woken after each commit, and when the loop ends. */
  readonly #durableWaiters: (() => void)[] = [];

  constructor(
    dependencies: BoltDependencies,
    opened: OpenedFile,
    settings: DatabaseSettings,
    pages: PageStore,
  ) {
    this.#file = opened.file;
    this.#path = opened.path;
    this.#settings = settings;
    this.#pages = pages;
    this.#writer = new PageWriter(opened, settings, pages, dependencies.clock);
    this.#log = dependencies.log;
    this.#openedMeta = opened.state.meta;
    this.#hasNewerMeta = opened.hasNewerMeta;
    this.#durableState = opened.state;
  }

  /** The newest state whose commit has been completely written. */
  get durableState(): State {
    return this.#durableState;
  }

  /** The error `BOLT_POISONED`, once a commit has failed. */
  get failure(): BoltError | undefined {
    return this.#failure;
  }

  /** The number of commits that are not durable yet. */
  get length(): number {
    return this.#queue.length;
  }

  get fileBytes(): number {
    return this.#writer.fileBytes;
  }

  /** See `BoltDatabase.pendingWrite`. */
  get pendingWrite(): number | undefined {
    if (this.#writeLoop === undefined) return undefined;
    return this.#writer.completedWrites + this.#completedSyncs;
  }

  /** Queues a commit. Resolves when it is durable, and rejects with `BOLT_POISONED` if it fails. */
  push(commit: PlannedCommit): Promise<void> {
    const outcome = Promise.withResolvers<void>();
    this.#queue.push({ commit, outcome });
    if (this.#writeLoop === undefined) this.#writeLoop = this.#writeQueued();
    return outcome.promise;
  }

  /** Writes commits until the queue is empty, or one of them fails. */
  async #writeQueued(): Promise<void> {
    try {
      await this.makeOpenedStateDurable();
      while (this.#queue.length > 0) {
        const { commit, outcome } = this.#queue[0]!;
        const { meta } = commit.state;

        // 1. Grow the file and sync its size, so that a crash cannot cut off the new pages.
        await this.#writer.grow(meta.highWater);

        // 2. Write the pages. Their checksums are known only now. They complete the meta, which
        //    stores the sum of all checksums of its tree (`../format/tree-sum.ts`).
        await this.#writer.writePages(commit);
        const writtenChecksums = commit.nodes.map(({ checksum }) => checksum);
        meta.treeSum = sumAfter(
          this.#durableState.meta.treeSum,
          writtenChecksums,
          commit.freedChecksums,
        );

        // 3. Sync the pages, so that the meta page can never point to missing pages.
        if (this.#settings.sync) await this.#file.datasync();
        this.#completedSyncs++;

        // 4. Replace the older meta page, and sync it. If that write is torn, the other meta page
        //    still has the previous state.
        await this.#writer.writeMeta(meta);
        this.#completedSyncs++;

        // 5. The state is durable. Later commits may reuse the pages that only older states
        //    contain.
        this.#durableState = commit.state;
        this.#releaseNodes(commit.nodes);
        this.#queue.shift();
        outcome.resolve();
        this.#wakeDurableWaiters();
      }
    } catch (error) {
      const failure = this.poison(error);
      for (const { outcome } of this.#queue.splice(0)) outcome.reject(failure);
    }
    this.#writeLoop = undefined;
    this.#wakeDurableWaiters();
  }

  /**
   * Unpins the nodes of a commit that has become durable, so that the cache may evict them. It also
   * evicts the previous commit's leaves, because most new data is not read soon.
   */
  #releaseNodes(nodes: readonly Node[]): void {
    for (const node of nodes) this.#pages.unpin(node.id);
    for (const leaf of this.#newestLeaves) this.#pages.dropWritten(leaf.id, leaf);
    this.#newestLeaves = nodes.filter((node) => node.leaf);
  }

  /**
   * Writes and syncs the meta page of the opened state again, because an earlier process may have
   * failed to sync it (see `BoltDatabase.makeDurable`). Later calls return the same promise.
   */
  makeOpenedStateDurable(): Promise<void> {
    if (!this.#settings.sync || this.#settings.readOnly) return Promise.resolve();
    if (this.#openedMetaRewrite === undefined) {
      if (this.#hasNewerMeta) this.#openedMetaRewrite = this.#discardNewerMeta();
      else this.#openedMetaRewrite = this.#writer.writeMeta(this.#openedMeta);
    }
    return this.#openedMetaRewrite;
  }

  /**
   * Writes the opened state to both meta pages. That must happen before a commit reuses pages of
   * the newer state, which could otherwise still seem intact.
   */
  async #discardNewerMeta(): Promise<void> {
    // A meta is written to the page `txid % 2`. So the first write, with the previous transaction
    // id, overwrites the newer meta.
    await this.#writer.writeMeta({ ...this.#openedMeta, txid: this.#openedMeta.txid - 1 });
    await this.#writer.writeMeta(this.#openedMeta);
  }

  /**
   * Records that a commit has failed, so that no new one is accepted. Returns the error for the
   * first such failure.
   */
  poison(cause: unknown): BoltError {
    if (this.#failure === undefined) {
      const detail = `a commit failed, nothing more is written; close and reopen the file (${describeError(cause)})`;
      this.#failure = new BoltError("BOLT_POISONED", { path: this.#path }, detail, { cause });
      this.#log.error("bolt database poisoned", { path: this.#path, error: describeError(cause) });
    }
    return this.#failure;
  }

  /** Resolves when the state of this transaction is durable, and rejects if a commit fails first. */
  async untilDurable(txid: number): Promise<void> {
    while (this.#durableState.meta.txid < txid) {
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => this.#durableWaiters.push(resolve));
    }
  }

  /** Resolves when all queued commits are durable, or have failed. */
  async idle(): Promise<void> {
    while (this.#writeLoop !== undefined) await this.#writeLoop;
  }

  #wakeDurableWaiters(): void {
    for (const wake of this.#durableWaiters.splice(0)) wake();
  }
}
