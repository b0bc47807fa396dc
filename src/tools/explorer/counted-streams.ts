/**
 * Limits the bytes that `walnut open` receives through a watch on a running cluster. A watch
 * delivers every change with its value, so a busy prefix or one huge deletion could overload the
 * member or this process.
 */
import type { WatchStreams } from "../../client/watches/watch-stream.ts";

/** Ends a watch that has received more than its limit allows. */
export class TooManyChangesError extends Error {}

/**
 * Wraps watch streams so that they throw `TooManyChangesError` as soon as `acceptsMessage` returns
 * false. Each fragment of a response counts when it arrives, so a deletion of a million keys is
 * never assembled in memory.
 *
 * @param acceptsMessage is called with the size of each received message
 */
export function countedStreams(
  streams: WatchStreams,
  acceptsMessage: (bytes: number) => boolean,
): WatchStreams {
  return {
    asError: streams.asError,
    open: async () => {
      const call = await streams.open();
      return {
        write: (message) => call.write(message),
        hasStaleToken: call.hasStaleToken,
        cancel: () => call.cancel(),
        async *[Symbol.asyncIterator]() {
          for await (const message of call) {
            if (!acceptsMessage(message.length)) throw new TooManyChangesError();
            yield message;
          }
        },
      };
    },
  };
}
