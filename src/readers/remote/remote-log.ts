/**
 * The log of a running cluster, as a source for the tools that read a log.
 *
 * A member serves the bytes of its segments and outcomes to an administrator. `choose-member.ts`
 * picks the member, `member-connection.ts` calls it, and `member-disk.ts` shows its files as a data
 * directory. A `RemoteLog` stays with one run of one member, because the files of two members
 * differ in their bytes. If that member is lost, the caller opens another `RemoteLog`, and goes on
 * by index.
 */
import type { Client } from "../../client/client.ts";
import { isMemberFault } from "../../client/errors.ts";
import { monotonicNow, pause } from "../../client/timers.ts";
import { oneFileDisk } from "../database/one-file-disk.ts";
import type { LogSource } from "../log/log-source.ts";
import type { ReadFileTimes } from "../log/times/file-dates.ts";
import { type Candidate, chooseMember } from "./choose-member.ts";
import { RemoteLogError } from "./errors.ts";
import { type Endpoint, listFiles, type MemberConnection } from "./member-connection.ts";
import { MemberDisk, type MemberDiskOptions } from "./member-disk.ts";

/** A follower of a busy member asks at most this often, and gets the new entries in batches. */
const REFRESH_INTERVAL_MS_MIN = 40;

export interface RemoteLogOptions extends MemberDiskOptions {
  /** Creates a client for one endpoint. The `RemoteLog` closes it. */
  readonly openClient: (url: string) => Client;
  readonly callTimeoutMs: number;
}

export class RemoteLog {
  /** The disk on which the paths of `source` exist, beside the files of this machine. */
  readonly disk: MemberDisk;
  readonly source: LogSource;
  /** Whether the member has proved that it had every acknowledged write when it was chosen. */
  readonly isCurrent: boolean;
  /** Reads the dates of the member's files. */
  readonly timesOf: ReadFileTimes = (path) => Promise.resolve(this.disk.maybeTimesOf(path));

  readonly #connection: MemberConnection;
  readonly #endpoints: readonly Endpoint[];
  readonly #options: RemoteLogOptions;
  #refreshedAt = 0;
  /** The highest index that another member has reported as applied. */
  #othersAppliedIndex = 0;

  private constructor(chosen: Candidate, endpoints: Endpoint[], options: RemoteLogOptions) {
    this.#connection = chosen.connection;
    this.#endpoints = endpoints;
    this.#options = options;
    this.isCurrent = chosen.isCurrent;
    this.disk = new MemberDisk(chosen.connection, options);
    const { walDir, snapDir, outcomesDir, dbPath } = this.disk.layout;
    this.source = {
      walDir,
      snapDir,
      outcomesDir,
      db: dbPath,
      knownMembers: chosen.members,
      viewOf: async (path) => {
        const file = await this.disk.open(path, "read");
        return { disk: oneFileDisk(file), close: () => file.close() };
      },
      committedTo: () => this.appliedIndex,
      waitForMore: () => this.#waitForMore(),
    };
  }

  /** @throws RemoteLogError `LOG_NOT_SERVED` or `LOG_DENIED`; RpcError */
  static async open(urls: readonly string[], options: RemoteLogOptions): Promise<RemoteLog> {
    const { openClient, callTimeoutMs } = options;
    const endpoints = urls.map((url) => ({ url, client: openClient(url), callTimeoutMs }));
    try {
      return new RemoteLog(await chooseMember(endpoints, options), endpoints, options);
    } catch (error) {
      for (const { client } of endpoints) client.close();
      throw error;
    }
  }

  /** The URL of the member that is read. */
  get endpoint(): string {
    return this.#connection.endpoint.url;
  }

  /** A client for that member alone. It is closed with the log. */
  get client(): Client {
    return this.#connection.endpoint.client;
  }

  get clusterId(): bigint {
    return this.#connection.clusterId;
  }

  /** The entries up to this index are final, and the files reach it. */
  get appliedIndex(): number {
    return this.#connection.appliedIndex;
  }

  /**
   * The error that has ended the reading, if there is one. Check it after the work, because a
   * reader may have taken it for a damaged file, and gone on without that file.
   */
  get failure(): Error | undefined {
    return this.#connection.failure;
  }

  /** Makes the entries visible that the member has applied meanwhile. `db` stays as it is. */
  async refresh(awaitedIndex = 0): Promise<void> {
    await this.#connection.refresh(awaitedIndex);
    await this.disk.dropPurgedCopies();
  }

  /** Calls `read` with the log of each other member of this cluster that serves it. */
  async readOthers(read: (log: RemoteLog) => Promise<void>): Promise<void> {
    for (const { url } of this.#endpoints) {
      if (url === this.endpoint) continue;
      let other: RemoteLog | undefined;
      try {
        other = await RemoteLog.open([url], { ...this.#options, keepsCopies: false });
        if (other.clusterId === this.clusterId) await read(other);
      } catch (error) {
        // The caller does without a member that fails.
        if (!(error instanceof RemoteLogError) && !isMemberFault(error)) throw error;
      } finally {
        await other?.close();
      }
    }
  }

  async close(): Promise<void> {
    for (const { client } of this.#endpoints) client.close();
    await this.disk.close();
  }

  /** @throws RemoteLogError `LOG_MEMBER_LOST` also if the member stands still while others go on */
  async #waitForMore(): Promise<void> {
    const earlyMs = this.#refreshedAt + REFRESH_INTERVAL_MS_MIN - monotonicNow();
    if (earlyMs > 0) await pause(earlyMs);
    this.#refreshedAt = monotonicNow();

    const awaitedIndex = this.appliedIndex + 1;
    const isBehind = this.#othersAppliedIndex >= awaitedIndex;
    await this.refresh(awaitedIndex);
    if (this.appliedIndex >= awaitedIndex) return;
    if (isBehind) throw this.#connection.lose("has fallen behind the other members");
    this.#askOthers();
  }

  /** An idle cluster looks like a member that is cut off or stalled. Only the others can tell. */
  #askOthers(): void {
    for (const endpoint of this.#endpoints) {
      if (endpoint === this.#connection.endpoint) continue;
      listFiles(endpoint, 0).then(
        ({ header, appliedIndex }) => {
          if (header?.clusterId !== this.clusterId) return;
          this.#othersAppliedIndex = Math.max(this.#othersAppliedIndex, appliedIndex);
        },
        // A member that does not respond is no better source.
        () => undefined,
      );
    }
  }
}
