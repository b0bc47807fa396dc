/**
 * Runs a member with its ports inside a Node program, as etcd's package `embed` does in a Go
 * program.
 *
 *     await using walnut = await Walnut.start({ dataDir: "/var/lib/app/etcd" });
 *     await walnut.client.put("greeting", "hello");
 *     console.log(walnut.clientUrls); // a Unix socket, for any etcd client of this user
 *
 * By default the member shares the program's thread (`local-member.ts`). A program that blocks its
 * event loop then also stops the member's heartbeats, which costs a leader its leadership. So with
 * the option `worker`, the member gets a thread of its own (`worker/`). `Walnut` uses both kinds of
 * member through the interfaces in `running-member.ts`.
 */
import { EventEmitter } from "node:events";
import { describeError } from "../base/errors.ts";
import { nextIteration } from "../base/platform/node/real-time.ts";
import { mustSupportDataDirectories } from "../base/platform/node/systems.ts";
import type { Etcd } from "../client/etcd.ts";
import type { ServerOptions } from "../host/options.ts";
import { LeaderEvents, type WalnutEvents } from "./leader-events.ts";
import { loadClient } from "./load-client.ts";
import { type ParsedOptions, readOptions } from "./options/read-options.ts";
import { rejectOptions } from "./options/read-values.ts";
import type { WalnutOptions } from "./options/types.ts";
import { PrivateSocket } from "./private-socket.ts";
import type { Leader, ProgramHooks, RunningMember } from "./running-member.ts";

/**
 * A running member with its ports. Listeners that are added right after the start receive an event
 * for the current leader.
 */
export class Walnut extends EventEmitter<WalnutEvents> {
  /** The member's ID in its cluster. It changes when autopilot lets the member join again. */
  readonly memberId: bigint;
  readonly name: string;
  /**
   * The URLs for clients, with the ports that the system chose. Without `listenClientUrls`, the
   * list has the URL of a Unix socket, which changes at each start.
   */
  readonly clientUrls: readonly string[];
  /** The URLs that serve only HTTP. The list is empty if HTTP shares the client URLs. */
  readonly clientHttpUrls: readonly string[];
  /** The additional URLs for metrics. */
  readonly metricsUrls: readonly string[];
  readonly #options: ParsedOptions;
  readonly #member: RunningMember;
  readonly #leaderEvents: LeaderEvents;
  #client: Etcd | undefined;
  #stopping: Promise<void> | undefined;

  private constructor(options: ParsedOptions, member: RunningMember, leaderEvents: LeaderEvents) {
    super();
    const { info } = member;
    this.memberId = info.memberId;
    this.name = info.name;
    this.clientUrls = info.clientUrls;
    this.clientHttpUrls = info.clientHttpUrls;
    this.metricsUrls = info.metricsUrls;
    this.#options = options;
    this.#member = member;
    this.#leaderEvents = leaderEvents;
    leaderEvents.beginEmitting(this);
  }

  /**
   * Starts a member. Resolves when it serves clients, which in a cluster needs a majority of the
   * members. A long wait is reported as a warning of the process. A start that fails leaves nothing
   * open.
   *
   * @throws MemberError, the error of the module that failed, or the reason of `signal`
   */
  static async start(options: WalnutOptions): Promise<Walnut> {
    const parsedOptions = readOptions(options);
    const { server, worker, signal } = parsedOptions;
    signal?.throwIfAborted();

    const leaderEvents = new LeaderEvents();
    const onFailure = (error: unknown): void => {
      leaderEvents.end();
      if (server.onFailure === undefined) warnOfUnhandledFailure(error);
      else server.onFailure(error);
    };

    let walnut: Walnut | undefined = undefined;
    const program: ProgramHooks = {
      signal,
      onMemberId: (memberId) => {
        // `memberId` is read-only for programs, but must follow a member that joins again.
        if (walnut !== undefined) Object.assign(walnut, { memberId });
      },
      onLeader: (leader) => leaderEvents.onLeader(leader),
      warn,
    };

    const start = server.listenClientUrls === undefined ? startOnPrivateSocket : startMember;
    const member = await start({ ...server, onFailure }, worker, program);
    walnut = new Walnut(parsedOptions, member, leaderEvents);
    return walnut;
  }

  /**
   * A client of this member, with the options in `client`. It is created at the first use, and
   * closed by `stop`.
   *
   * @throws MemberError `OPTIONS_INVALID` if the member has no client URL; TypeError for options in
   *   `client` that do not fit together
   */
  get client(): Etcd {
    if (this.#client !== undefined) return this.#client;
    if (this.clientUrls.length === 0) {
      rejectOptions('walnut.client needs a URL in the option "listenClientUrls"');
    }

    const { server, client: clientOptions } = this.#options;
    this.#client = loadClient().openOwnClient(this.#member, server.clientTls, clientOptions);
    // A `stop` that has already begun might not close this client.
    if (this.#stopping !== undefined) void this.#client.close();
    return this.#client;
  }

  /**
   * The leader as far as this member knows. It is undefined during an election, without a majority,
   * and after `stop`.
   */
  get leader(): Leader | undefined {
    return this.#leaderEvents.currentLeader;
  }

  /**
   * Whether this member is the leader, as far as it knows. Do not use it as a lock: for a short
   * time, a former leader may still believe that it leads.
   */
  get isLeader(): boolean {
    return this.leader?.id === this.memberId;
  }

  /**
   * Releases the locks and leases of `client`, waits for calls in progress, commits, and closes
   * everything. A second call waits for the first.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Calls `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stop(): Promise<void> {
    // The program must receive `deposed` before another member takes over the leadership.
    this.#leaderEvents.end();
    await nextIteration();

    await this.#client?.close();
    await this.#member.stop();
  }
}

/**
 * Starts a member that serves clients on a `PrivateSocket`. The program's thread owns the socket's
 * directory, so that the directory is removed even if a worker thread has died.
 */
async function startOnPrivateSocket(
  options: ServerOptions,
  worker: ParsedOptions["worker"],
  program: ProgramHooks,
): Promise<RunningMember> {
  // An unsupported system is reported before any problem of the socket, as it is the graver error.
  if (options.platform === undefined) mustSupportDataDirectories(options.dataDir);

  const socket = await PrivateSocket.reserve(options.dataDir);
  try {
    await socket.removeLeftovers();
    const optionsWithSocket = { ...options, listenClientUrls: [socket.url] };
    const member = await startMember(optionsWithSocket, worker, program);
    const stop = async (): Promise<void> => {
      try {
        await member.stop();
      } finally {
        await socket.remove();
      }
    };
    return { ...member, stop };
  } catch (error) {
    await socket.remove();
    throw error;
  }
}

/**
 * Starts a member in this thread or in a worker thread. The imports are dynamic, so that the
 * program's thread does not load the server's code if a worker runs the member.
 */
async function startMember(
  options: ServerOptions,
  worker: ParsedOptions["worker"],
  program: ProgramHooks,
): Promise<RunningMember> {
  if (worker === undefined) {
    const { startLocalMember } = await import("./local-member.ts");
    return startLocalMember(options, program);
  }
  const { WorkerMember } = await import("./worker/worker-member.ts");
  return WorkerMember.start(options, worker, program);
}

function warnOfUnhandledFailure(error: unknown): void {
  warn(
    `the member has failed and no longer serves clients (handle this with "onFailure"): ${describeError(error)}`,
  );
}

function warn(text: string): void {
  process.emitWarning(text, "WalnutWarning");
}
