/**
 * The command `lock`. It takes a lock, and then runs a program, the _job_. Without a program, it
 * holds the lock until it is interrupted.
 *
 * The danger is a job that still runs after the lock has passed to another client. That happens
 * when the lease expires during an outage, when somebody deletes the key, or when this process is
 * killed. etcdctl lets the job run on. Walnut ends it:
 *
 * - This file decides when the lock may be lost: its key is gone, or its lease has too little time
 *   left.
 * - `locked-job.ts` then stops the job and all its descendants, which `process-tree.ts` finds.
 * - If this process is killed, a second process stops the job (`job-guard.ts`).
 */
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { SessionError } from "../../../client/errors.ts";
import { Mutex } from "../../../client/sessions/mutex.ts";
import type { Run, CommandContext } from "../../command/command.ts";
import { badArguments, CommandFailure, ExitCode } from "../../io/failure.ts";
import { type LockedJobOptions, runLockedJob } from "./locked-job.ts";
import { type LossCause, untilSessionEnds, watchForLoss, withSession } from "./held-key.ts";

/** The time that a job has between SIGTERM and SIGKILL, as a share of the lease's TTL. */
const GRACE_SHARE = 0.1;
/** The lease's remaining time is checked this often within one grace period. */
const CHECKS_PER_GRACE_PERIOD = 10;
const CHECK_INTERVAL_MS_MAX = 1_000;

const LOSS_TEXTS: Readonly<Record<LossCause, string>> = {
  key: "the lock's key was deleted, or its lease has ended",
  session: "the lock's lease has ended, or could not be renewed in time",
};

export interface LockFlags {
  /** The TTL of the lock's lease, in seconds. */
  readonly ttl: number;
}

export const lock: Run<LockFlags> = async (context, args, { ttl }) => {
  const [name, ...command] = args;
  if (name === undefined) {
    const sentence = "lock takes a lock name argument and an optional command to execute";
    throw badArguments(sentence);
  }

  const { io } = context;
  await withSession(context, ttl, async (session, signal) => {
    const mutex = new Mutex(session, io.argumentBytes(name));
    await mutex.lock({ signal });
    if (command.length === 0) return holdUntil(signal, context, mutex);
    // A signal that has arrived together with the lock would not reach the job.
    signal.throwIfAborted();
    await runLocked(context, mutex, command);
  });
};

/**
 * Runs the job while the lock is held, and ends the job if the lock may be lost.
 *
 * @throws CommandFailure if the lock was lost, or with the job's exit code if the job has failed
 */
async function runLocked(
  context: CommandContext,
  mutex: Mutex,
  command: readonly string[],
): Promise<void> {
  const { io } = context;
  const { session } = mutex;
  const environment = jobEnvironment(io.env, mutex);
  const graceMs = session.ttlMs * GRACE_SHARE;
  // The next holder may begin as soon as the lease expires. The job's grace period must be over by
  // then, so the lock counts as lost one grace period earlier.
  const isLeaseEnding = (): boolean => session.msLeft <= graceMs;

  // 1. Watch for a loss of the lock.
  const loss = new AbortController();
  const onLoss = (cause: LossCause): void => {
    if (loss.signal.aborted) return;
    io.err(`walnut: ending the command, because ${LOSS_TEXTS[cause]}\n`);
    loss.abort();
  };
  const stopWatching = watchForLoss(context, mutex, onLoss);
  const checkIntervalMs = Math.min(graceMs / CHECKS_PER_GRACE_PERIOD, CHECK_INTERVAL_MS_MAX);
  const stopTimer = io.every(checkIntervalMs, () => {
    if (isLeaseEnding()) onLoss("session");
  });

  // 2. Run the job until it ends, by itself or because of a loss.
  const failure = await runLockedJob(command, {
    ...environment,
    lockLost: loss.signal,
    graceMs,
    warn: (text) => io.err(`walnut: ${text}\n`),
  });
  stopTimer();
  stopWatching();

  // 3. Report a loss, or release the lock and report the job's result.
  if (loss.signal.aborted) {
    // If the lease is about to expire, do not wait for a member to revoke it.
    if (isLeaseEnding()) session.orphan();
    const advice = "its work may be incomplete. A longer --ttl outlasts a longer outage";
    throw new CommandFailure(ExitCode.error, "the lock was lost while the command ran", { advice });
  }
  await mutex.unlock();
  if (failure !== undefined) throw new CommandFailure(failure.exitCode, failure.message);
}

/**
 * Returns the variables that tell the job about its lock. As in etcdctl, a variable that is already
 * set keeps its value. An inherited `ETCD_LOCK_KEY` is not unique to this job, and so cannot serve
 * as its marker.
 */
function jobEnvironment(
  inherited: CommandContext["io"]["env"],
  mutex: Mutex,
): Pick<LockedJobOptions, "variables" | "marker"> {
  const key = textFromUtf8(mutex.key);
  const variables = { ETCD_LOCK_KEY: key, ETCD_LOCK_REV: String(mutex.revision) };
  const unsetVariables = Object.entries(variables).filter(
    ([name]) => inherited[name] === undefined,
  );
  return {
    variables: Object.fromEntries(unsetVariables),
    marker: inherited["ETCD_LOCK_KEY"] === undefined ? `ETCD_LOCK_KEY=${key}` : undefined,
  };
}

/** Prints the lock's key, and holds the lock until the signal is aborted. */
async function holdUntil(
  signal: AbortSignal,
  context: CommandContext,
  mutex: Mutex,
): Promise<void> {
  const { client, printer } = context;
  const lockRange = await client.range({ ...RangeRequest.create(), key: mutex.key }, { signal });
  const advice =
    "another client deleted the key: `walnut get --prefix LOCKNAME/` shows the holder and those that wait";
  if (lockRange.kvs.length === 0) {
    throw new CommandFailure(ExitCode.error, "lock lost on init", { advice });
  }
  printer.get(lockRange, false);

  await untilSessionEnds(signal, context, mutex, "the lock");
  if (!signal.aborted) throw new SessionError("SESSION_OVER", "session expired");
  await mutex.unlock();
}
