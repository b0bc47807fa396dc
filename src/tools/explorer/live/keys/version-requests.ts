/**
 * Finds who made the versions of one key of a running cluster, and when, for the web page of
 * `walnut open`. Only the log says that, so this file reads the log that a member serves.
 *
 * The reading begins near the oldest shown version, and pauses after the newest. It goes on when
 * the page shows a newer version, so a quiet key on a busy cluster costs nothing more.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { CodedError } from "../../../../base/errors.ts";
import { seconds } from "../../../../base/units.ts";
import { RpcError } from "../../../../client/errors.ts";
import { pause } from "../../../../client/timers.ts";
import {
  type EntryDependencies,
  readEntries,
} from "../../../../readers/log/entries/read-entries.ts";
import { indexBeforeRevision } from "../../../../readers/log/entries/revision-search.ts";
import type { TimeText } from "../../../../readers/log/time-text.ts";
import { isLogWithheld } from "../../../../readers/remote/errors.ts";
import type { RemoteLog } from "../../../../readers/remote/remote-log.ts";
import { KeyChanges } from "../../../history/key-changes.ts";
import type { KeyWording } from "../../dependencies.ts";
import { requestView } from "../../request-view.ts";
import type { RequestView } from "../../views.ts";
import { problemText } from "../call-errors.ts";
import { type OnBug, OnDemandTask } from "../on-demand-task.ts";

/** How often the reading checks whether the page shows a newer version. */
const CHECK_INTERVAL_MS = 50;
/** The pause after a member has failed. */
const RETRY_PAUSE_MS = seconds(2);

export interface LogAccess {
  readonly platform: Omit<EntryDependencies, "disk" | "timesOf">;
  readonly time: TimeText;
  /** Opens the log that a member serves. The caller closes it. */
  readonly openLog: () => Promise<RemoteLog>;
}

export class VersionRequests {
  readonly task: OnDemandTask;
  readonly #key: Uint8Array;
  readonly #access: LogAccess;

  #changes: KeyChanges;
  /** The revisions of the oldest and the newest version that the page shows. */
  #wanted = { oldest: 0, newest: 0 };
  /** The newest revision that the reading has passed. */
  #readRevision = 0;
  /** Why the log cannot be read. It is null while it can. */
  #problem: string | null = null;

  constructor(key: Uint8Array, access: LogAccess, onBug: OnBug) {
    this.#key = key;
    this.#access = access;
    this.#changes = new KeyChanges(key);
    this.task = new OnDemandTask((signal) => this.#run(signal), onBug);
  }

  get problem(): string | null {
    return this.#problem;
  }

  /**
   * Returns the requests that are known by now, and keeps looking for the others.
   *
   * @param revisions those of the shown versions, the newest first
   */
  viewsOf(revisions: readonly number[], { key }: KeyWording): (RequestView | null)[] {
    if (revisions.length === 0) return [];
    this.#wanted = { oldest: revisions.at(-1)!, newest: revisions[0]! };
    this.task.demand();
    const { list } = this.#changes;
    return revisions.map((wanted) => {
      const change = list.findLast(({ revision }) => revision === wanted);
      return change === undefined
        ? null
        : requestView({ key, time: this.#access.time }, change.entry);
    });
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#follow(signal);
      } catch (error) {
        if (!(error instanceof CodedError || error instanceof RpcError)) throw error;
        this.#problem = error instanceof CodedError ? escapeLine(error.detail) : problemText(error);
        if (isLogWithheld(error)) return;
        await pause(RETRY_PAUSE_MS, signal);
      }
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const log = await this.#access.openLog();
    try {
      this.#problem = null;
      this.#changes = new KeyChanges(this.#key);
      this.#readRevision = 0;
      await this.#read(log, signal);
    } catch (error) {
      throw log.failure ?? error;
    } finally {
      await log.close();
    }
  }

  async #read({ disk, timesOf, source }: RemoteLog, signal: AbortSignal): Promise<void> {
    const fromIndex = await indexBeforeRevision(disk, source, this.#wanted.oldest);
    const onPause = async (): Promise<boolean> => {
      while (this.#readRevision >= this.#wanted.newest && !signal.aborted) {
        await pause(CHECK_INTERVAL_MS, signal);
      }
      return !signal.aborted;
    };

    // Without a scratch file, outcomes come from the record alone, and no database is fetched.
    await readEntries(
      { ...this.#access.platform, disk, timesOf },
      source,
      { fromIndex, follow: true, scratch: undefined },
      {
        onEntries: (entries) => {
          for (const entry of entries.filter(({ isCommitted }) => isCommitted)) {
            this.#changes.add(entry);
            this.#readRevision = entry.outcome.revision ?? this.#readRevision;
          }
        },
        onPause,
      },
    );
  }
}
