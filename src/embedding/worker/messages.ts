/**
 * The messages between the program's thread and the worker thread that runs the member.
 *
 * There are two channels. The worker's own port carries the `StopCommand` and the `WorkerReport`s.
 * A second channel carries the messages about leases, so that the program's thread can read those
 * synchronously (`worker-deputy.ts`).
 */
import type { MessagePort } from "node:worker_threads";
import type { LogLine } from "../../base/platform/node/logging/forwarded-log.ts";
import type { SentError } from "../../base/sent-errors.ts";
import type { ServerOptions } from "../../host/options.ts";
import type { BootProgress } from "../../server/member/start/booted.ts";
import type { Leader, MemberInfo } from "../running-member.ts";

/** The `workerData` with which the worker thread is started. */
export interface WorkerSetup {
  /** The options without their callbacks, because functions cannot be sent to another thread. */
  readonly options: ServerOptions;
  /** Whether the program has a custom logger, to which the worker must send its log lines. */
  readonly hasCustomLog: boolean;
  /** See `WorkerOptions.blockedMsMax`. */
  readonly blockedMsMax: number;
  /** The worker's end of the channel for `LeaseCommand` and `RenewalReport`. */
  readonly leasePort: MessagePort;
}

/** Tells the worker to cancel the start, or to stop the member if it has started. */
export type StopCommand = "stop";

/** A message from the worker to the program's thread. */
export type WorkerReport =
  /** The member serves clients. */
  | { readonly kind: "started"; readonly info: MemberInfo }
  /** This kind and the next five each stand for a call of one of the program's callbacks. */
  | { readonly kind: "progress"; readonly progress: BootProgress }
  | { readonly kind: "member-id"; readonly id: bigint }
  | { readonly kind: "leader"; readonly leader: Leader | undefined }
  | { readonly kind: "warning"; readonly text: string }
  | LogLine
  | { readonly kind: "failure"; readonly error: SentError }
  /** The member has stopped, and the thread will exit. `error` says why a start or stop failed. */
  | { readonly kind: "ended"; readonly error: SentError | undefined };

/**
 * A message from the program's thread about a session of `walnut.client`. Sessions have IDs of
 * their own, because several sessions may share a lease.
 */
export type LeaseCommand =
  /** The session has just been granted its lease, or has renewed it, so the program still runs. */
  | {
      readonly kind: "hold";
      readonly sessionId: number;
      readonly leaseId: bigint;
      readonly ttlSeconds: number;
      /** The monotonic time of the program's thread. */
      readonly sentAt: number;
    }
  /** The session has ended, so the worker must stop renewing its lease. */
  | { readonly kind: "drop"; readonly sessionId: number };

/** Tells the program's thread that the worker has renewed the lease of a session. */
export interface RenewalReport {
  readonly sessionId: number;
  /** The lease lasts at least until this monotonic time of the program's thread. */
  readonly validUntil: number;
}
