/**
 * Decides which unread streams of a connection hold too much memory. A stream is unread if it has
 * queued responses, and the client has left its window closed from one sweep to the next. A sweep
 * is the gRPC server's periodic check of its connections. `admission.ts` resets the streams that
 * are found here, if they stay unread.
 */
import type { Http2Stream } from "../../http2/stream.ts";

/**
 * Returns, for each method that exceeds `bytesMax`, the streams that are above this limit.
 *
 * The largest stream of a method does not count, so that no single response is too large. The other
 * streams are added up, beginning with the one that was read most recently. Each stream at which
 * the total exceeds `bytesMax` is returned.
 */
export function findExcessStreams<User>(
  unreadStreams: readonly Http2Stream<User>[],
  bytesMax: number,
): Map<string, Http2Stream<User>[]> {
  const excessByMethod = new Map<string, Http2Stream<User>[]>();
  for (const [method, streams] of Map.groupBy(unreadStreams, (stream) => stream.group)) {
    const largest = streams.reduce((found, stream) =>
      stream.heldBytes > found.heldBytes ? stream : found,
    );
    streams.sort((a, b) => a.idleSweeps - b.idleSweeps);

    const excess: Http2Stream<User>[] = [];
    let totalBytes = 0;
    for (const stream of streams) {
      if (stream === largest) continue;
      totalBytes += stream.heldBytes;
      if (totalBytes > bytesMax) excess.push(stream);
    }
    if (excess.length > 0) excessByMethod.set(method, excess);
  }
  return excessByMethod;
}
