/**
 * The entry point of the worker thread. It starts the member, forwards the member's callbacks to
 * the program's thread (`worker-member.ts`), and stops the member when that thread says so.
 */
import { parentPort, workerData } from "node:worker_threads";
import { NodeClock } from "../../base/platform/node/clock.ts";
import { forwardedLog } from "../../base/platform/node/logging/forwarded-log.ts";
import { packError, type SentError } from "../../base/sent-errors.ts";
import type { ServerOptions } from "../../host/options.ts";
import { startLocalMember } from "../local-member.ts";
import { LeaseRenewer } from "./lease-renewer.ts";
import type { LeaseCommand, WorkerReport, WorkerSetup } from "./messages.ts";

/**
 * After the member has stopped, the thread gets this long to finish its last work, such as
 * compressing a rotated log. Then it is ended, because a module that `NODE_OPTIONS` loads into
 * every thread could keep it alive forever.
 */
const EXIT_DELAY_MS_MAX = 2_000;

const { options, hasCustomLog, blockedMsMax, leasePort } = workerData as WorkerSetup;
const programPort = parentPort!;
const clock = new NodeClock();

function report(message: WorkerReport): void {
  programPort.postMessage(message);
}

/** Starts the member, and resolves when it has stopped on the program's command. */
async function runMember(): Promise<void> {
  // The program's thread sends only one kind of message, the `StopCommand`.
  const startCancellation = new AbortController();
  const { promise: stopRequested, resolve: requestStop } = Promise.withResolvers<void>();
  programPort.on("message", () => {
    startCancellation.abort();
    requestStop();
  });

  const optionsWithCallbacks: ServerOptions = {
    ...options,
    ...(hasCustomLog ? { log: { custom: forwardedLog(report) } } : {}),
    onBootProgress: (progress) => report({ kind: "progress", progress }),
    onFailure: (error) => report({ kind: "failure", error: packError(error) }),
  };
  const member = await startLocalMember(optionsWithCallbacks, {
    signal: startCancellation.signal,
    onMemberId: (id) => report({ kind: "member-id", id }),
    onLeader: (leader) => report({ kind: "leader", leader }),
    warn: (text) => report({ kind: "warning", text }),
  });

  const leaseRenewer = new LeaseRenewer(blockedMsMax, {
    clock,
    renew: (leaseId) => member.renewLease(leaseId),
    report: (renewal) => leasePort.postMessage(renewal),
  });
  leasePort.on("message", (command: LeaseCommand) => leaseRenewer.onCommand(command));
  report({ kind: "started", info: member.info });

  await stopRequested;
  await member.stop();
}

/** Sends the last report, and releases the ports that keep this thread alive. */
function endThread(error: SentError | undefined): void {
  report({ kind: "ended", error });
  programPort.unref();
  leasePort.close();
  // In a worker, `process.exit` ends only the thread.
  clock.after(EXIT_DELAY_MS_MAX, () => process.exit());
}

void runMember().then(
  () => endThread(undefined),
  (error: unknown) => endThread(packError(error)),
);
