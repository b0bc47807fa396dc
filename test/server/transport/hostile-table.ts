/**
 * Scripts of hostile HTTP/2 clients: the known attacks, and others derived from the RFC. A test
 * runs each script once; a campaign repeats them until ten million frames have been sent.
 *
 * A script has no end: the server ends it, or the maximum number of frames.
 */
import { gzipSync } from "node:zlib";
import { messagePrefix, frameMessage } from "../../../src/net/grpc/framing.ts";
import {
  type ErrorCode,
  Flag,
  FRAME_HEADER_BYTES,
  frameLengthAt,
  FrameType,
  PREFACE,
  SettingId,
  uint31At,
} from "../../../src/net/http2/frames.ts";
import {
  ascii,
  data,
  frame,
  headers,
  hex,
  joined,
  literalBlock,
  number32,
  REQUEST,
  rstStream,
  settings,
  settingsAck,
  windowUpdate,
} from "../../../src/net/http2/test-support/peer.ts";

/**
 * The end of the connection: the server's GOAWAY code; `closed` without one; `open`: it continues,
 * within the limits.
 */
export type Verdict = keyof typeof ErrorCode | "closed" | "open";

export interface HostileScript {
  readonly name: string;
  readonly verdict: Verdict;
  /** Sent first; default: the preface and SETTINGS. */
  readonly first?: Uint8Array;
  /** The client never reads. */
  readonly neverReads?: true;
  /** Chunks that are sent afterwards, without an end. Each contains complete frames. */
  readonly pieces: () => Iterable<Uint8Array>;
}

const ENDED = Flag.endHeaders | Flag.endStream;
const NONE = new Uint8Array(0);
const GREETING = joined(PREFACE, settings(), settingsAck);
/** The client's flow-control windows are at their maximum, so the server never has to wait for them. */
const GENEROUS = joined(
  PREFACE,
  settings([SettingId.initialWindowSize, 0x7fff_ffff]),
  settingsAck,
  windowUpdate(0, 0x7fff_0000),
);
/** Approximate number of frames per chunk. */
const PIECE_FRAMES = 400;

/** Repeats the same bytes. */
function* again(bytes: Uint8Array): Generator<Uint8Array> {
  const piece = joined(
    ...Array.from(
      { length: Math.max(1, Math.floor(PIECE_FRAMES / countFrames(bytes))) },
      () => bytes,
    ),
  );
  for (;;) yield piece;
}

/** Sends something first, then repeats the same bytes. */
function* after(first: Uint8Array, bytes: Uint8Array): Generator<Uint8Array> {
  yield first;
  yield* again(bytes);
}

/**
 * Repeats the same frames on new streams: `make` returns the frames of the first chunk, whose
 * stream IDs are then increased.
 */
function* streams(make: (id: number) => Uint8Array, from = 1): Generator<Uint8Array> {
  const count = Math.max(1, Math.floor(PIECE_FRAMES / countFrames(make(from))));
  const piece = joined(...Array.from({ length: count }, (_, i) => make(from + i * 2)));
  const places: number[] = [];
  for (let at = 0; at < piece.length; at += FRAME_HEADER_BYTES + frameLengthAt(piece, at)) {
    if (uint31At(piece, at + 5) !== 0) places.push(at + 5);
  }
  for (let last = from + (count - 1) * 2; last < 0x7fff_0000; last += count * 2) {
    yield piece.slice();
    for (const at of places) piece.set(number32(uint31At(piece, at) + count * 2), at);
  }
}

/** Counts the frames in bytes that contain only complete ones. */
export function countFrames(bytes: Uint8Array): number {
  let count = 0;
  for (
    let at = 0;
    at + FRAME_HEADER_BYTES <= bytes.length;
    at += FRAME_HEADER_BYTES + frameLengthAt(bytes, at)
  ) {
    count++;
  }
  return Math.max(1, count);
}

/** Sends nothing more. */
function* nothing(): Generator<Uint8Array> {
  for (;;) yield NONE;
}

const call = (path: string): readonly (readonly [string, string])[] =>
  REQUEST.map(([name, value]) => [name, name === ":path" ? path : value] as const);
const message = frameMessage(ascii("hostile"));
const block = literalBlock(...REQUEST);
const ping = frame(FrameType.ping, 0, 0, new Uint8Array(8));
const manyStreams = (count: number, path = "/t.T/Echo"): Uint8Array =>
  joined(...Array.from({ length: count }, (_, i) => headers(i * 2 + 1, call(path))));
const requests = (path: string, count: number): Uint8Array =>
  joined(
    ...Array.from({ length: count }, (_, i) =>
      joined(headers(i * 2 + 1, call(path)), data(i * 2 + 1, message)),
    ),
  );
/** HEADERS that continue in CONTINUATION frames. */
function largeHeaders(id: number, fields: readonly (readonly [string, string])[]): Uint8Array {
  const block = literalBlock(...fields);
  const frames = [frame(FrameType.headers, 0, id, block.subarray(0, 16_384))];
  for (let at = 16_384; at < block.length; at += 16_384) {
    const flags = at + 16_384 < block.length ? 0 : Flag.endHeaders;
    frames.push(frame(FrameType.continuation, flags, id, block.subarray(at, at + 16_384)));
  }
  return joined(...frames);
}
const bombEntry = joined(hex("40"), literalBlock(["x", "b".repeat(4_000)]).subarray(1));
const bomb = gzipSync(new Uint8Array(2_000_000));

export const HOSTILE_SCRIPTS: readonly HostileScript[] = [
  // Streams without a result.
  {
    name: "rapid reset",
    verdict: "enhanceYourCalm",
    pieces: () => streams((id) => joined(headers(id), rstStream(id))),
  },
  {
    name: "rapid reset of complete requests to a handler that does not return",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) => joined(headers(id, call("/t.T/Hang")), data(id, message), rstStream(id))),
  },
  {
    name: "rapid reset after the response",
    verdict: "open",
    first: GENEROUS,
    pieces: () =>
      streams((id) => joined(headers(id, call("/t.T/Echo")), data(id, message), rstStream(id))),
  },
  {
    name: "MadeYouReset by WINDOW_UPDATE of 0",
    verdict: "enhanceYourCalm",
    pieces: () => streams((id) => joined(headers(id, call("/t.T/Hang")), windowUpdate(id, 0))),
  },
  {
    name: "MadeYouReset by a window that overflows",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) => joined(headers(id, call("/t.T/Hang")), windowUpdate(id, 0x7fff_ffff))),
  },
  {
    name: "MadeYouReset by DATA after the end",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) => joined(headers(id, call("/t.T/Hang")), data(id, message), data(id, message))),
  },
  {
    name: "MadeYouReset by HEADERS without END_STREAM",
    verdict: "enhanceYourCalm",
    pieces: () => streams((id) => joined(headers(id), headers(id))),
  },
  {
    name: "invalid requests",
    verdict: "enhanceYourCalm",
    pieces: () => streams((id) => headers(id, [["a", "b"]], ENDED)),
  },
  {
    name: "DATA on closed streams",
    verdict: "enhanceYourCalm",
    pieces: () => streams((id) => joined(headers(id), rstStream(id), data(id, message))),
  },
  {
    name: "streams beyond the limit",
    verdict: "enhanceYourCalm",
    pieces: () => streams((id) => headers(id, call("/t.T/Hang"))),
  },
  // Floods.
  {
    name: "CONTINUATION flood, empty",
    verdict: "enhanceYourCalm",
    pieces: () => after(frame(FrameType.headers, 0, 1), frame(FrameType.continuation, 0, 1)),
  },
  {
    name: "CONTINUATION flood, full",
    verdict: "enhanceYourCalm",
    pieces: () =>
      after(
        frame(FrameType.headers, 0, 1),
        frame(FrameType.continuation, 0, 1, new Uint8Array(16_384)),
      ),
  },
  {
    name: "empty DATA",
    verdict: "enhanceYourCalm",
    pieces: () => after(headers(1), data(1, NONE, 0)),
  },
  {
    name: "DATA of padding alone",
    verdict: "enhanceYourCalm",
    pieces: () =>
      after(headers(1), data(1, joined(Uint8Array.of(255), new Uint8Array(255)), Flag.padded)),
  },
  { name: "SETTINGS", verdict: "enhanceYourCalm", pieces: () => again(settings()) },
  {
    name: "SETTINGS that change the windows of a thousand streams",
    verdict: "enhanceYourCalm",
    pieces: () =>
      after(
        manyStreams(999, "/t.T/Hang"),
        joined(
          settings([SettingId.initialWindowSize, 1]),
          settings([SettingId.initialWindowSize, 2]),
        ),
      ),
  },
  {
    name: "SETTINGS with the maximum number of entries",
    verdict: "enhanceYourCalm",
    pieces: () =>
      again(
        settings(
          ...Array.from({ length: 64 }, (_, i) => [SettingId.headerTableSize, i * 64] as const),
        ),
      ),
  },
  {
    name: "SETTINGS with too many entries",
    verdict: "enhanceYourCalm",
    pieces: () => again(settings(...Array.from({ length: 2_000 }, () => [0x99, 1] as const))),
  },
  {
    name: "acknowledgements of SETTINGS",
    verdict: "enhanceYourCalm",
    pieces: () => again(settingsAck),
  },
  { name: "PING without reading", verdict: "closed", neverReads: true, pieces: () => again(ping) },
  { name: "PING", verdict: "enhanceYourCalm", pieces: () => again(ping) },
  {
    name: "acknowledgements of PINGs that were never sent",
    verdict: "enhanceYourCalm",
    pieces: () => again(frame(FrameType.ping, Flag.ack, 0, new Uint8Array(8))),
  },
  {
    name: "PRIORITY",
    verdict: "enhanceYourCalm",
    pieces: () => streams((id) => frame(FrameType.priority, 0, id, new Uint8Array(5))),
  },
  {
    name: "WINDOW_UPDATE of a connection",
    verdict: "enhanceYourCalm",
    pieces: () => again(windowUpdate(0, 1)),
  },
  {
    name: "WINDOW_UPDATE of a stream",
    verdict: "enhanceYourCalm",
    pieces: () => after(headers(1), windowUpdate(1, 1)),
  },
  {
    name: "frames of unknown types",
    verdict: "enhanceYourCalm",
    pieces: () => again(frame(0xbb, 0xff, 3, new Uint8Array(30))),
  },
  {
    name: "GOAWAY",
    verdict: "enhanceYourCalm",
    first: joined(GREETING, headers(1, call("/t.T/Hang"))),
    pieces: () => again(frame(FrameType.goaway, 0, 0, new Uint8Array(8))),
  },
  // Header fields.
  {
    name: "header bomb: one large value, referenced repeatedly",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) =>
        frame(
          FrameType.headers,
          ENDED,
          id,
          joined(block, bombEntry, new Uint8Array(12_000).fill(0xbe)),
        ),
      ),
  },
  {
    name: "header bomb: tiny entries",
    verdict: "enhanceYourCalm",
    pieces: () => {
      const entries = joined(block, hex("4001610162".repeat(3_000)));
      return streams((id) => frame(FrameType.headers, ENDED, id, entries));
    },
  },
  {
    name: "header bomb: cookie crumbs",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) =>
        headers(
          id,
          [...REQUEST, ...Array.from({ length: 400 }, (_, i) => ["cookie", `c${i}=1`] as const)],
          ENDED,
        ),
      ),
  },
  {
    name: "changes of the table's size, and entries that do not fit",
    verdict: "open",
    first: GENEROUS,
    pieces: () =>
      streams((id) =>
        joined(
          frame(FrameType.headers, Flag.endHeaders, id, joined(hex("203fe11f"), block, bombEntry)),
          data(id, message),
        ),
      ),
  },
  {
    name: "the largest header lists that are accepted",
    verdict: "open",
    first: GENEROUS,
    pieces: () =>
      streams((id) =>
        joined(
          headers(id, [
            ...REQUEST,
            ...Array.from({ length: 3 }, (_, i) => [`x-${i}`, "y".repeat(5_000)] as const),
          ]),
          data(id, message),
        ),
      ),
  },
  {
    name: "large header lists on calls that do not return",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) => largeHeaders(id, [...call("/t.T/Hang"), ["x", "y".repeat(200_000)]])),
  },
  {
    name: "a header list in fragments without an end",
    verdict: "enhanceYourCalm",
    pieces: () =>
      after(
        frame(FrameType.headers, 0, 1, block),
        frame(FrameType.continuation, 0, 1, new Uint8Array(8_000).fill(0x82)),
      ),
  },
  {
    name: "bytes that are not header fields",
    verdict: "compressionError",
    pieces: () => streams((id) => frame(FrameType.headers, ENDED, id, hex("ffffffffff"))),
  },
  // Flow-control windows.
  {
    name: "windows of 0 for large responses",
    verdict: "enhanceYourCalm",
    first: joined(PREFACE, settings([SettingId.initialWindowSize, 0]), settingsAck),
    pieces: () => streams((id) => joined(headers(id, call("/t.T/Large")), data(id, message))),
  },
  {
    name: "windows that grow by one byte",
    verdict: "enhanceYourCalm",
    first: joined(
      PREFACE,
      settings([SettingId.initialWindowSize, 0]),
      settingsAck,
      requests("/t.T/Large", 10),
    ),
    pieces: () =>
      again(joined(...Array.from({ length: 10 }, (_, i) => windowUpdate(i * 2 + 1, 1)))),
  },
  {
    name: "large responses without reading",
    verdict: "open",
    neverReads: true,
    first: joined(
      PREFACE,
      settings([SettingId.initialWindowSize, 0x7fff_ffff]),
      settingsAck,
      windowUpdate(0, 0x7fff_0000),
    ),
    pieces: () => streams((id) => joined(headers(id, call("/t.T/Large")), data(id, message))),
  },
  {
    name: "streams of responses without reading",
    verdict: "open",
    neverReads: true,
    first: joined(
      PREFACE,
      settings([SettingId.initialWindowSize, 0x7fff_ffff]),
      settingsAck,
      windowUpdate(0, 0x7fff_0000),
    ),
    pieces: () => streams((id) => joined(headers(id, call("/t.T/Endless")), data(id, message))),
  },
  {
    name: "unknown methods without reading",
    verdict: "open",
    first: GENEROUS,
    neverReads: true,
    pieces: () => streams((id) => joined(headers(id, call("/no/such")), data(id, message))),
  },
  {
    name: "DATA beyond the window",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) =>
        joined(
          headers(id),
          data(id, joined(messagePrefix(1_400_000), new Uint8Array(16_000)), 0),
          ...Array.from({ length: 4 }, () => data(id, new Uint8Array(16_000), 0)),
        ),
      ),
  },
  // Messages.
  {
    name: "a message sent byte by byte",
    verdict: "open",
    pieces: () =>
      after(joined(headers(1), data(1, messagePrefix(1_000_000), 0)), data(1, ascii("x"), 0)),
  },
  {
    name: "empty messages without an end",
    verdict: "open",
    first: GENEROUS,
    pieces: () =>
      after(
        headers(1, call("/t.T/Sink")),
        data(1, joined(...Array.from({ length: 200 }, () => messagePrefix(0))), 0),
      ),
  },
  {
    name: "a thousand incomplete messages",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) =>
        joined(
          headers(id),
          data(id, joined(messagePrefix(1_000_000), new Uint8Array(16_000)), 0),
          data(id, new Uint8Array(16_000), 0),
        ),
      ),
  },
  {
    name: "messages with a wrong length",
    verdict: "open",
    first: GENEROUS,
    pieces: () => streams((id) => joined(headers(id), data(id, messagePrefix(0xffff_ffff)))),
  },
  {
    name: "gzip bombs",
    verdict: "enhanceYourCalm",
    pieces: () =>
      streams((id) =>
        joined(
          headers(id, [...REQUEST, ["grpc-encoding", "gzip"]]),
          data(id, joined(messagePrefix(bomb.length, true), bomb)),
        ),
      ),
  },
  // Bytes that are not HTTP/2.
  {
    name: "a preface that never ends",
    verdict: "protocolError",
    first: PREFACE.subarray(0, 12),
    pieces: nothing,
  },
  {
    name: "a frame that never ends",
    verdict: "enhanceYourCalm",
    first: joined(GREETING, headers(1).subarray(0, 20)),
    pieces: nothing,
  },
  {
    name: "a field block that never ends",
    verdict: "enhanceYourCalm",
    first: joined(GREETING, frame(FrameType.headers, 0, 1, block)),
    pieces: nothing,
  },
  {
    name: "garbage after the preface",
    verdict: "frameSizeError",
    first: joined(PREFACE, ascii("this is certainly not a frame.".repeat(10))),
    pieces: nothing,
  },
  {
    name: "garbage",
    verdict: "closed",
    first: Uint8Array.from({ length: 5_000 }, (_, i) => (i * 89) & 255),
    pieces: nothing,
  },
  {
    name: "a frame of 16 MiB",
    verdict: "frameSizeError",
    pieces: () => again(hex("ffffff 00 00 00000001")),
  },
];
