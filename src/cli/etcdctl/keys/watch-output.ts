/** Prints the responses of a watch, and runs the user's command for each event. */
import { quoteBytes } from "../../../base/go/go-quote.ts";
import { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { RpcError } from "../../../client/errors.ts";
import type { Watch } from "../../../client/watches/watch.ts";
import type { CommandContext } from "../../command/command.ts";
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import { quoteText } from "../../io/go-text.ts";
import { eventTypeName } from "../../print/responses/enum-names.ts";

/**
 * Prints the events of a watch. If `execWords` is not empty, it runs that command for each event.
 * Resolves when the server has ended the watch.
 *
 * @throws CommandFailure if the command fails
 */
export async function printWatch(
  { io, printer }: CommandContext,
  watch: Watch,
  execWords: readonly string[],
): Promise<void> {
  for await (const response of withErrorAsResponse(watch)) {
    if (response.canceled) io.err(`watch was canceled (${describeCancellation(response)})\n`);
    const revision = response.header?.revision ?? 0;
    const isProgress = response.events.length === 0 && !response.canceled && revision !== 0;
    if (isProgress) io.out(`progress notify: ${revision}\n`);
    printer.watch(response);
    if (execWords.length > 0) await runForEachEvent(io, response, execWords);
  }
}

/** Converts an error that ends the watch to a last response, as etcd's client does. */
async function* withErrorAsResponse(watch: Watch): AsyncGenerator<WatchResponse> {
  try {
    yield* watch.answers();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    yield WatchResponse.create({ canceled: true, cancelReason: error.message });
  }
}

/** Returns the error that etcd's client reports for a canceled watch, like its `WatchResponse.Err`. */
function describeCancellation({ compactRevision, cancelReason }: WatchResponse): string {
  if (cancelReason !== "") return cancelReason;
  if (compactRevision !== 0) return "etcdserver: mvcc: required revision has been compacted";
  return "etcdserver: mvcc: required revision is a future revision";
}

/**
 * Runs the command once for each event, one after the other. The command gets the event in
 * etcdctl's variables `ETCD_WATCH_*`.
 */
async function runForEachEvent(
  io: CommandContext["io"],
  { header, events }: WatchResponse,
  execWords: readonly string[],
): Promise<void> {
  for (const { type, kv } of events) {
    const failure = await io.run(execWords, {
      ETCD_WATCH_REVISION: String(header?.revision ?? 0),
      ETCD_WATCH_EVENT_TYPE: `"${eventTypeName(type)}"`,
      ETCD_WATCH_KEY: quoteBytes(kv?.key ?? new Uint8Array(0)),
      ETCD_WATCH_VALUE: quoteBytes(kv?.value ?? new Uint8Array(0)),
    });
    if (failure === undefined) continue;
    const command = execWords.map((word) => quoteText(word)).join(" ");
    io.err(`command [${command}] error (${failure.message})\n`);
    throw new CommandFailure(ExitCode.error, failure.message, { isReported: true });
  }
}
