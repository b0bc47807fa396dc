/**
 * Keeps the contents of a mirror up to date: reads the range, watches it from there, and reads it
 * again when the history does not lead from its contents to the present.
 *
 * Invariants:
 *
 * - The contents are those of the range at one revision. Values are decoded first, then applied
 *   without a pause.
 * - After each connection it is in sync only when it has reached a revision that was read after the
 *   watch was confirmed, and has as many keys as the server.
 */
import {
  WatchCreateRequest,
  type WatchResponse,
} from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { pause, startTimer, stopTimer, type Timer } from "../../timers.ts";
import { UnreachableError } from "../../unreachable.ts";
import { Watch } from "../../watches/watch.ts";
import { asEtcdError, cancellationOf, EtcdError } from "../errors.ts";
import type { ListOptions } from "../listing.ts";
import type { Change } from "../watcher.ts";
import { Contents } from "./contents.ts";
import type { Source } from "./source.ts";

const RETRY_MS = { first: 50, max: 5_000 };

/** A server drops a request for progress that it cannot answer at once. */
const PROGRESS_INTERVAL_MS = 100;

export interface FollowerListener<Value> {
  /** The contents have a new revision, possibly without changes. */
  advanced(changes: readonly Change<Value>[]): void;
  synced(): void;
  /** Called for each failure, also while it is not in sync. */
  failed(error: Error): void;
}

export class Follower<Value> {
  contents = new Contents<Value>();
  readonly #source: Source<Value>;
  readonly #options: ListOptions & { readonly signal: AbortSignal };
  readonly #listener: FollowerListener<Value>;
  #mustRead = true;
  #clusterId: bigint | undefined;
  #current: Watch | undefined;
  /** The newest revision that somebody waits for. */
  #wanted = 0;
  #progressTimer: Timer | undefined;
  #retryMs = RETRY_MS.first;

  /** @param options its signal ends the follower */
  constructor(
    source: Source<Value>,
    options: ListOptions & { readonly signal: AbortSignal },
    listener: FollowerListener<Value>,
  ) {
    this.#source = source;
    this.#options = options;
    this.#listener = listener;
  }

  /**
   * Replaces the contents with those that the server has now. @throws EtcdError; the signal's
   * reason
   */
  async read(): Promise<void> {
    while (this.#mustRead) {
      const replacement = await this.#source
        .read(this.contents, this.#options)
        .catch(unlessCompacted);
      this.#options.signal.throwIfAborted();
      if (replacement === undefined) continue;
      const changes = replacement.changes();
      this.contents = replacement.contents;
      this.#mustRead = false;
      this.#wanted = 0; // it may be of another history
      this.#listener.advanced(changes);
    }
  }

  /** Follows the range until the signal. Does not fail. */
  async run(): Promise<void> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      try {
        await this.read();
        await this.#watch();
      } catch (error) {
        this.#fail(error);
      }
      await pause(this.#retryMs, signal);
      this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS.max);
    }
  }

  /**
   * Makes the server say when the watch has passed a revision, which may not have changed the
   * range.
   */
  reach(revision: number): void {
    if (revision <= this.#wanted) return;
    this.#wanted = revision;
    this.#requestProgress();
  }

  #requestProgress(): void {
    stopTimer(this.#progressTimer);
    if (this.#current === undefined || this.contents.revision >= this.#wanted) return;
    this.#current.requestProgress();
    this.#progressTimer = startTimer(PROGRESS_INTERVAL_MS, () => this.#requestProgress());
  }

  async #watch(): Promise<void> {
    const { signal } = this.#options;
    const { connection, range } = this.#source;
    const request = {
      ...WatchCreateRequest.create(),
      ...range,
      fragment: true,
      progressNotify: true,
    };
    const watch = new Watch(
      { ...request, startRevision: this.contents.revision + 1 },
      connection.mirrors,
    );
    const close = (): void => watch.close();
    signal.throwIfAborted();
    signal.addEventListener("abort", close);
    this.#current = watch;
    try {
      /** The revision at which it is in sync again; undefined while it is. */
      let goal: number | undefined;
      for (;;) {
        const news = await watch.read();
        if (news === undefined) return;
        if (news instanceof Error) this.#fail(interruptionBy(news));
        else if (news.canceled) throw this.#startOver(cancellationOf(news, watch.next));
        else if (news.created) {
          goal = await this.#readGoal(Math.max(watch.resumedAt - 1, this.contents.revision));
        } else if (news.mayBeEarly === true) await this.#verifyProgress(news.header!.revision);
        else await this.#apply(news);
        while (goal !== undefined && this.contents.revision >= goal) {
          goal = (await this.#confirmSync()) ? undefined : await this.#readGoal();
        }
      }
    } finally {
      signal.removeEventListener("abort", close);
      close();
      this.#current = undefined;
      stopTimer(this.#progressTimer);
    }
  }

  /**
   * Events up to this revision may still be on their way, so only a read shows that the contents
   * have reached it.
   */
  async #verifyProgress(revision: number): Promise<void> {
    if (this.contents.revision >= Math.min(revision, this.#wanted)) return;
    const isUnchanged = await this.#source
      .isUnchangedAt(revision, this.contents, this.#options)
      .catch(unlessCompacted);
    this.#options.signal.throwIfAborted();
    if (isUnchanged !== true) return; // progress is requested again
    this.contents.revision = revision;
    this.#listener.advanced([]);
  }

  async #apply({ events, header }: WatchResponse): Promise<void> {
    // After `#verifyProgress`, the events of a key that came and went before its revision may still
    // arrive.
    const updates = await this.#source.updatesOf(
      events.filter(({ kv }) => kv!.modRevision > this.contents.revision),
    );
    this.#options.signal.throwIfAborted();
    const changes = updates.flatMap((update) => this.contents.apply(update) ?? []);
    this.contents.revision = Math.max(
      this.contents.revision,
      events.at(-1)?.kv!.modRevision ?? header!.revision,
    );
    this.#listener.advanced(changes);
  }

  /**
   * A watch of a revision that the server has not reached is accepted, and stays silent.
   *
   * @param reached the last revision that the watch leaves out; for a quiet one, it is after that
   *   of the contents
   */
  async #readGoal(reached = this.contents.revision): Promise<number> {
    const { clusterId, revision } = await this.#source.head(this.#options);
    const isSameCluster = clusterId === (this.#clusterId ?? clusterId);
    this.#clusterId = clusterId;
    if (!isSameCluster || revision < reached) {
      const detail = `the cluster was restored or replaced: it is at revision ${revision}, the mirror at ${reached}`;
      throw this.#startOver(new EtcdError("REVISION_COMPACTED", detail));
    }
    this.#wanted = Math.max(this.#wanted, revision);
    this.#requestProgress();
    return revision;
  }

  /**
   * Counts the keys. This finds most restores that have passed the mirror's revision, and the
   * deletion at the revision of a compaction, which older versions of etcd leave out of a watch.
   *
   * @returns false if the revision was compacted meanwhile
   */
  async #confirmSync(): Promise<boolean> {
    const { revision, storedCount } = this.contents;
    const count = await this.#source.count(revision, this.#options).catch(unlessCompacted);
    this.#options.signal.throwIfAborted();
    if (count === undefined) return false;
    if (count !== storedCount) {
      const detail = `changes are missing: the server has ${count} keys at revision ${revision}, the mirror ${storedCount}`;
      throw this.#startOver(new EtcdError("REVISION_COMPACTED", detail));
    }
    this.#retryMs = RETRY_MS.first;
    this.#listener.synced();
    return true;
  }

  #startOver(reason: EtcdError): EtcdError {
    this.#mustRead = true;
    return reason;
  }

  #fail(error: unknown): void {
    if (!this.#options.signal.aborted) this.#listener.failed(asEtcdError(error, true) as Error);
  }
}

function interruptionBy(cause: Error): EtcdError {
  const reason = cause instanceof UnreachableError ? cause.reason : cause.message;
  return new EtcdError("NOT_CONNECTED", `the watch of the mirror is interrupted: ${reason}`, {
    cause,
  });
}

function unlessCompacted(error: unknown): undefined {
  if (error instanceof EtcdError && error.code === "REVISION_COMPACTED") return undefined;
  throw error;
}
