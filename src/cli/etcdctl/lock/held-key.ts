/**
 * What `lock` and `elect` have in common. Both hold a key that is attached to the lease of a
 * session: the key of a lock, or the key of an election's leader. The hold is lost when that key is
 * deleted, or when the session ends.
 */
import type { Election } from "../../../client/sessions/election.ts";
import { RpcError } from "../../../client/errors.ts";
import type { Mutex } from "../../../client/sessions/mutex.ts";
import { Session, type SessionOptions } from "../../../client/sessions/session.ts";
import { untilDeleted } from "../../../client/sessions/key-changes.ts";
import type { CommandContext } from "../../command/command.ts";
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import { whenAborted, untilInterrupted } from "../../io/interrupt.ts";

/** Renewals are frequent, so that an outage begins with nearly the whole TTL left. */
const RENEWALS_PER_TTL = 10;

/** How a lock or a leadership was lost: its key was deleted, or its session has ended. */
export type LossCause = "key" | "session";

/**
 * Runs `work` with a session, and with a signal that SIGINT and SIGTERM abort. The session's lease
 * is revoked at the end, whereas etcdctl lets it expire.
 *
 * @param ttlSeconds the TTL of the lease; 0 for the default of a session
 */
export async function withSession(
  context: CommandContext,
  ttlSeconds: number,
  work: (session: Session, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  await untilInterrupted(context.io, async (signal) => {
    const options = { ttlSeconds, signal, renewalsPerTtl: RENEWALS_PER_TTL };
    const session = await openSession(context, options);
    try {
      await work(session, signal);
    } catch (error) {
      // A call has just failed, so do not wait for the member to revoke the lease.
      if (error instanceof RpcError) session.orphan();
      throw error;
    } finally {
      // A lease that cannot be revoked expires by itself, so the error is ignored.
      if (!session.isOver) await session.close().catch(() => undefined);
    }
  });
}

/** Opens a session. That waits without a limit, so the user is told after `--command-timeout`. */
async function openSession(
  { io, client, globals }: CommandContext,
  options: SessionOptions,
): Promise<Session> {
  const stopTimer = io.every(globals.commandTimeoutMs, () => {
    io.err(
      `walnut: still waiting for a response from ${globals.endpoints.join(", ")}; check them with \`walnut endpoint health\`, or stop with Ctrl-C\n`,
    );
    stopTimer();
  });
  try {
    return await Session.open(client, options);
  } finally {
    stopTimer();
  }
}

/**
 * Calls `onLoss` once, when the key is deleted or the session ends. Both must be watched, because a
 * client that is cut off sees no deletion. Returns a function that stops the watching.
 */
export function watchForLoss(
  { client }: CommandContext,
  { session, key, revision }: Mutex | Election,
  onLoss: (cause: LossCause) => void,
): () => void {
  const watching = new AbortController();
  const reportLoss = (cause: LossCause): void => {
    if (watching.signal.aborted) return;
    watching.abort();
    onLoss(cause);
  };
  void session.ended.then(() => reportLoss("session"));
  void untilDeleted(client, key, revision, watching.signal).then((isDeleted) => {
    if (isDeleted) reportLoss("key");
  });
  return () => watching.abort();
}

/**
 * Waits until the session ends or the signal is aborted.
 *
 * @param description names what is held, for the error
 * @throws CommandFailure if the key is deleted, which etcdctl does not notice
 */
export async function untilSessionEnds(
  signal: AbortSignal,
  context: CommandContext,
  held: Mutex | Election,
  description: "the lock" | "the leadership",
): Promise<void> {
  const loss = Promise.withResolvers<LossCause>();
  const stopWatching = watchForLoss(context, held, loss.resolve);
  const cause = await Promise.race([loss.promise, whenAborted(signal)]);
  stopWatching();
  if (cause === "key") {
    throw new CommandFailure(
      ExitCode.error,
      `${description} is lost, because its key was deleted, or its lease has ended`,
    );
  }
}
