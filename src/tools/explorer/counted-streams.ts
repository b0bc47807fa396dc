/** Limits what a watch receives. */
import type { WatchStreams } from "../../client/watches/watch-stream.ts";

/** Ends a watch that would cost the member, or this process, too much. */
export class TooManyChanges extends Error {}

/**
 * Streams that fail with `TooManyChanges`. They count fragments, so a deletion of a million keys is
 * never in memory.
 *
 * @param accepts is called with the size of each message
 */
export function countedStreams(
  streams: WatchStreams,
  accepts: (bytes: number) => boolean,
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
            if (!accepts(message.length)) throw new TooManyChanges();
            yield message;
          }
        },
      };
    },
  };
}
