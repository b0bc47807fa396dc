/**
 * The program's handle on a member that runs in a worker thread. It starts the thread (`main.ts`),
 * and turns the thread's reports into calls of the program's callbacks.
 *
 * A start that fails, and `stop`, settle only when the thread has exited. So the member's files and
 * ports are free by then.
 */
import { MessageChannel, Worker } from "node:worker_threads";
import { describeError, unreachable } from "../../base/errors.ts";
import type { Complete } from "../../base/input/optional.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Log } from "../../base/platform/log.ts";
import { unpackError } from "../../base/sent-errors.ts";
import type { ServerOptions } from "../../host/options.ts";
import { MemberError, RequestError } from "../../server/member/errors.ts";
import { rejectOptions } from "../options/read-values.ts";
import type { WorkerOptions } from "../options/types.ts";
import type { MemberInfo, ProgramHooks, RunningMember } from "../running-member.ts";
import type { StopCommand, WorkerReport, WorkerSetup } from "./messages.ts";
import { THREAD_CODE } from "./thread-code.ts";
import { WorkerDeputy } from "./worker-deputy.ts";

/**
 * An error from the worker gets its class back if that class is listed here. These are the classes
 * that the program's thread has without loading the server.
 */
const ERROR_CLASSES = { MemberError, RequestError, DiskError, TypeError, RangeError };

type WorkerState =
  | "starting"
  | "running"
  /** The running member has failed, and `onFailure` has been called. Its thread still runs. */
  | "failed"
  /** The `StopCommand` has been sent. */
  | "stopping"
  /** The thread has sent its last report, or has crashed. */
  | "ended";

export class WorkerMember {
  readonly #options: ServerOptions;
  readonly #program: ProgramHooks;
  readonly #thread: Worker;
  /** Resolves when the member serves, or with undefined if the thread exits before that. */
  readonly #started = Promise.withResolvers<MemberInfo | undefined>();
  readonly #exited = Promise.withResolvers<void>();

  #state: WorkerState = "starting";
  /** The error that has crashed the thread, if Node has reported one. */
  #uncaughtError: unknown;
  /** The error with which `start` or `stop` rejects. */
  #startOrStopError: Error | undefined;

  /**
   * Starts the thread, and resolves when its member serves clients.
   *
   * @throws the errors of `Walnut.start`. Among them are MemberError `OPTIONS_INVALID` for an
   *   option that cannot be sent to the thread, and `WORKER_ENDED` if the thread crashes.
   */
  static async start(
    options: ServerOptions,
    { blockedMsMax }: Complete<WorkerOptions>,
    program: ProgramHooks,
  ): Promise<RunningMember> {
    const sentOptions = sendableOptions(options);
    const { signal } = program;
    signal?.throwIfAborted();

    const { port1: programLeasePort, port2: workerLeasePort } = new MessageChannel();
    const member = new WorkerMember(options, program, {
      options: sentOptions,
      hasCustomLog: customLogOf(options) !== undefined,
      blockedMsMax,
      leasePort: workerLeasePort,
    });

    const cancelStart = (): void => member.#requestStop();
    signal?.addEventListener("abort", cancelStart);
    const info = await member.#started.promise;
    signal?.removeEventListener("abort", cancelStart);

    if (info === undefined || signal?.aborted === true) {
      member.#requestStop();
      await member.#exited.promise;
      signal?.throwIfAborted();
      throw member.#startOrStopError!;
    }
    return {
      info,
      leaseDeputy: blockedMsMax > 0 ? new WorkerDeputy(programLeasePort) : undefined,
      stop: () => member.#stop(),
    };
  }

  private constructor(options: ServerOptions, program: ProgramHooks, setup: WorkerSetup) {
    this.#options = options;
    this.#program = program;
    this.#thread = new Worker(THREAD_CODE, {
      eval: true,
      name: "walnut",
      // The program's own flags, such as loaders and `--input-type`, must not apply to this code.
      execArgv: [],
      workerData: setup,
      transferList: [setup.leasePort],
    });
    this.#thread.on("message", (report: WorkerReport) => this.#onReport(report));
    this.#thread.on("error", (error) => {
      this.#uncaughtError = error;
    });
    this.#thread.on("exit", (code) => this.#onExit(code));
  }

  #onReport(report: WorkerReport): void {
    switch (report.kind) {
      case "started":
        if (this.#state === "starting") this.#state = "running";
        this.#started.resolve(report.info);
        break;
      case "progress":
        this.#options.onBootProgress?.(report.progress);
        break;
      case "member-id":
        this.#program.onMemberId(report.id);
        break;
      case "leader":
        this.#program.onLeader(report.leader);
        break;
      case "warning":
        this.#program.warn(report.text);
        break;
      case "log":
        customLogOf(this.#options)![report.level](report.message, report.fields);
        break;
      case "failure":
        if (this.#state === "running") this.#state = "failed";
        this.#options.onFailure?.(unpackError(report.error, ERROR_CLASSES));
        break;
      case "ended":
        this.#state = "ended";
        this.#startOrStopError =
          report.error === undefined ? undefined : unpackError(report.error, ERROR_CLASSES);
        break;
      default:
        unreachable(report, "the report of a member's thread");
    }
  }

  #onExit(code: number): void {
    // Resolve these first, because the program's `onFailure` may throw.
    this.#exited.resolve();
    this.#started.resolve(undefined);
    if (this.#state !== "ended") this.#onCrash(this.#uncaughtError ?? `exit code ${code}`);
  }

  /**
   * Handles a thread that has exited without its last report, because of an uncaught exception or a
   * lack of memory. For the data directory, that is a crash like any other.
   */
  #onCrash(cause: unknown): void {
    const error = new MemberError(
      "WORKER_ENDED",
      `the member's thread has ended (${describeError(cause)}); start the member again`,
      { cause },
    );
    const previousState = this.#state;
    this.#state = "ended";

    // If the member had already failed, the program has been told of that failure.
    if (previousState === "failed") return;
    if (previousState === "running") this.#options.onFailure?.(error);
    else this.#startOrStopError = error;
  }

  #requestStop(): void {
    if (this.#state === "ended") return;
    this.#state = "stopping";
    this.#thread.postMessage("stop" satisfies StopCommand);
  }

  async #stop(): Promise<void> {
    this.#requestStop();
    await this.#exited.promise;
    if (this.#startOrStopError !== undefined) throw this.#startOrStopError;
  }
}

function customLogOf({ log }: ServerOptions): Log | undefined {
  return typeof log === "object" && "custom" in log ? log.custom : undefined;
}

/**
 * Returns the options to send to the worker. The callbacks and a custom logger are left out,
 * because they are called in the program's thread.
 *
 * @throws MemberError `OPTIONS_INVALID` if another option contains functions
 */
function sendableOptions(options: ServerOptions): ServerOptions {
  const { onFailure: _onFailure, onBootProgress: _onBootProgress, ...withoutCallbacks } = options;
  const sentOptions: ServerOptions =
    customLogOf(options) === undefined ? withoutCallbacks : { ...withoutCallbacks, log: "silent" };

  for (const [name, value] of Object.entries(sentOptions)) {
    // A platform may be cloned without an error, but its objects would lose their methods.
    const isSendable = name !== "platform" && isCloneable(value);
    if (isSendable) continue;
    rejectOptions(
      `the option "${name}" cannot cross to a worker thread, because it contains functions: leave out "${name}" or "worker"`,
    );
  }
  return sentOptions;
}

function isCloneable(value: unknown): boolean {
  try {
    structuredClone(value);
    return true;
  } catch {
    return false;
  }
}
