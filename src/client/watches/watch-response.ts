/**
 * Decodes the responses of a watch. The deletion of a prefix can arrive as one response with
 * hundreds of thousands of events. Such a response is decoded in slices, so that it does not block
 * the event loop.
 */
import { WireReader } from "../../base/binary/wire.ts";
import { WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { Event } from "../../base/proto/generated/mvccpb/kv.ts";
import { realClock } from "../../net/channel/real-time.ts";

/** Decoding this many bytes takes about 2 ms. */
const SLICE_BYTES = 256 * 1024;

/** The protobuf field number of `WatchResponse.events`. */
const EVENTS_FIELD = 11;

export async function decodeWatchResponse(bytes: Uint8Array): Promise<WatchResponse> {
  if (bytes.length <= SLICE_BYTES) return WatchResponse.decode(bytes);

  // Decode the events one by one, and collect the few other fields to decode them at the end.
  const reader = new WireReader(bytes);
  const events: Event[] = [];
  const otherFields: Uint8Array[] = [];
  let sliceEnd = SLICE_BYTES;
  while (!reader.done) {
    const fieldStart = reader.offset;
    const tag = reader.tag();
    // The lowest three bits of a tag are the wire type.
    const fieldNumber = Math.floor(tag / 8);
    if (fieldNumber === EVENTS_FIELD) {
      events.push(Event.decode(reader.bytes()));
    } else {
      reader.skip(tag);
      otherFields.push(bytes.subarray(fieldStart, reader.offset));
    }

    if (reader.offset >= sliceEnd) {
      sliceEnd = reader.offset + SLICE_BYTES;
      await realClock.yield();
    }
  }
  return { ...WatchResponse.decode(Buffer.concat(otherFields)), events };
}
