/**
 * The requirements of RFC 9113 for clients as test cases: input of a server, and the expected
 * result.
 */
import { Flag, FrameType, SettingId } from "../frames.ts";
import {
  ascii,
  data,
  frame,
  headers,
  joined,
  number32,
  rstStream,
  settings,
  windowUpdate,
} from "./peer.ts";
import type { Requirement, Verdict } from "./requirements.ts";

const connection = (
  code: "protocolError" | "frameSizeError" | "flowControlError" | "streamClosed",
): Verdict => ({
  connection: code,
});
const INVALID: Verdict = { stream: "protocolError" };
const events = (...events: readonly string[]): Verdict => ({ events });

const ENDED = Flag.endHeaders | Flag.endStream;
const OK: readonly (readonly [string, string])[] = [
  [":status", "200"],
  ["content-type", "application/grpc"],
];
const STATUS: readonly (readonly [string, string])[] = [["grpc-status", "0"]];
const HEAD = headers(1, OK);
const TRAILERS = headers(1, STATUS, ENDED);
const goaway = (lastId: number, code = 0, text = ""): Uint8Array =>
  frame(FrameType.goaway, 0, 0, joined(number32(lastId), number32(code), ascii(text)));
const fieldsWith = (...more: readonly (readonly [string, string])[]): Uint8Array =>
  headers(1, [...OK, ...more]);
const settingOf = (id: number, value: number): readonly Uint8Array[] => [settings([id, value])];

/** The client has two open requests, 1 and 3, unless `fresh` is set. */
export const CLIENT_REQUIREMENTS: readonly Requirement[] = [
  {
    section: "3.4",
    what: "a server's first frame must be SETTINGS",
    fresh: true,
    bytes: [frame(FrameType.ping, 0, 0, new Uint8Array(8))],
    verdict: connection("protocolError"),
  },
  {
    section: "3.4",
    what: "a response in HTTP/1.1 ends the connection",
    fresh: true,
    bytes: [ascii("HTTP/1.1 400 Bad Request\r\n\r\n")],
    verdict: connection("frameSizeError"),
  },
  {
    section: "4.1",
    what: "frames of unknown types from a server are ignored",
    bytes: [frame(0xee, 0xff, 7, ascii("?")), HEAD],
    verdict: events("response 1 200"),
  },
  {
    section: "4.2",
    what: "a server's frame larger than 16,384 bytes ends the connection",
    bytes: [frame(FrameType.data, 0, 1, new Uint8Array(16_385))],
    verdict: connection("frameSizeError"),
  },
  {
    section: "5.1",
    what: "frames on a stream that the client did not open end the connection",
    bytes: [headers(5, OK)],
    verdict: connection("protocolError"),
  },
  {
    section: "5.1",
    what: "DATA after the end of a response ends the connection",
    bytes: [HEAD, TRAILERS, data(1, ascii("late"))],
    verdict: connection("streamClosed"),
  },
  {
    section: "5.1",
    what: "WINDOW_UPDATE and RST_STREAM after the end of a response are ignored",
    bytes: [HEAD, TRAILERS, windowUpdate(1, 5), rstStream(1)],
    verdict: events("response 1 200", "trailers 1 grpc-status"),
  },
  {
    section: "5.1.1",
    what: "a server's stream ends the connection",
    bytes: [headers(2, OK)],
    verdict: connection("protocolError"),
  },
  {
    section: "6.1",
    what: "padding of a response is removed",
    bytes: [
      HEAD,
      frame(
        FrameType.data,
        Flag.padded,
        1,
        joined(Uint8Array.of(2), ascii("abc"), new Uint8Array(2)),
      ),
    ],
    verdict: events("response 1 200", "data 1 abc"),
  },
  {
    section: "6.1",
    what: "padding of a response as long as the frame ends the connection",
    bytes: [HEAD, frame(FrameType.data, Flag.padded, 1, Uint8Array.of(2, 0))],
    verdict: connection("protocolError"),
  },
  {
    section: "6.2",
    what: "another frame within a server's field block ends the connection",
    bytes: [headers(1, OK, 0), data(3, ascii("a"))],
    verdict: connection("protocolError"),
  },
  {
    section: "6.4",
    what: "a server's RST_STREAM ends the stream",
    bytes: [rstStream(1)],
    verdict: events("reset 1 cancel"),
  },
  {
    section: "6.4",
    what: "a server's RST_STREAM of a wrong size ends the connection",
    bytes: [frame(FrameType.rstStream, 0, 1, new Uint8Array(3))],
    verdict: connection("frameSizeError"),
  },
  {
    section: "6.5",
    what: "a server's SETTINGS on a stream end the connection",
    bytes: [frame(FrameType.settings, 0, 1)],
    verdict: connection("protocolError"),
  },
  {
    section: "6.5.2",
    what: "a server cannot enable push",
    bytes: settingOf(SettingId.enablePush, 1),
    verdict: connection("protocolError"),
  },
  {
    section: "6.5.2",
    what: "a server's window over 2^31-1 ends the connection",
    bytes: settingOf(SettingId.initialWindowSize, 2 ** 31),
    verdict: connection("flowControlError"),
  },
  {
    section: "6.5.2",
    what: "a server's frame size under 16,384 ends the connection",
    bytes: settingOf(SettingId.maxFrameSize, 16_383),
    verdict: connection("protocolError"),
  },
  {
    section: "6.6",
    what: "PUSH_PROMISE ends the connection",
    bytes: [frame(FrameType.pushPromise, Flag.endHeaders, 1, number32(2))],
    verdict: connection("protocolError"),
  },
  {
    section: "6.7",
    what: "a server's PING of a wrong size ends the connection",
    bytes: [frame(FrameType.ping, 0, 0, new Uint8Array(7))],
    verdict: connection("frameSizeError"),
  },
  {
    section: "6.8",
    what: "GOAWAY refuses the later streams, and the others continue",
    bytes: [goaway(1, 0, "bye"), HEAD, TRAILERS],
    verdict: events("goaway noError bye", "refused 3", "response 1 200", "trailers 1 grpc-status"),
  },
  {
    section: "6.8",
    what: "a GOAWAY with a later stream than the one before ends the connection",
    bytes: [goaway(1), goaway(3)],
    verdict: connection("protocolError"),
  },
  {
    section: "6.9",
    what: "a server's WINDOW_UPDATE by 0 resets a stream",
    bytes: [windowUpdate(1, 0)],
    verdict: INVALID,
  },
  {
    section: "6.9.1",
    what: "a connection's window over 2^31-1 for the client ends the connection",
    bytes: [windowUpdate(0, 2 ** 31 - 1)],
    verdict: connection("flowControlError"),
  },
  {
    section: "6.10",
    what: "a server's field block continues in CONTINUATION frames",
    bytes: [
      frame(FrameType.headers, 0, 1, HEAD.subarray(9, 12)),
      frame(FrameType.continuation, 0, 1, HEAD.subarray(12, 20)),
      frame(FrameType.continuation, Flag.endHeaders, 1, HEAD.subarray(20)),
    ],
    verdict: events("response 1 200"),
  },
  {
    section: "6.10",
    what: "CONTINUATION from a server without a field block ends the connection",
    bytes: [frame(FrameType.continuation, Flag.endHeaders, 1)],
    verdict: connection("protocolError"),
  },
  {
    section: "8.1",
    what: "informational responses are skipped",
    bytes: [headers(1, [[":status", "103"]]), headers(1, [[":status", "100"]]), HEAD],
    verdict: events("response 1 200"),
  },
  {
    section: "8.1",
    what: "an informational response that ends the stream resets it",
    bytes: [headers(1, [[":status", "100"]], ENDED)],
    verdict: INVALID,
  },
  {
    section: "8.1",
    what: "DATA before the headers of a response reset the stream",
    bytes: [data(1, ascii("a"), 0)],
    verdict: INVALID,
  },
  {
    section: "8.1",
    what: "trailers that do not end the stream reset it",
    bytes: [HEAD, headers(1, STATUS)],
    verdict: INVALID,
  },
  {
    section: "8.1",
    what: "a server may end the stream before the request is complete",
    bytes: [headers(1, [...OK, ...STATUS], ENDED), rstStream(1, 0)],
    verdict: events("response 1 200 ended"),
  },
  {
    section: "8.1.1",
    what: "content of another length than announced resets the stream",
    bytes: [fieldsWith(["content-length", "3"]), data(1, ascii("ab"))],
    verdict: INVALID,
  },
  {
    section: "8.2",
    what: "a capital letter in a field name of a response resets the stream",
    bytes: [fieldsWith(["Server", "x"])],
    verdict: INVALID,
  },
  {
    section: "8.2.1",
    what: "a line feed in a value of a response resets the stream",
    bytes: [fieldsWith(["server", "a\nb"])],
    verdict: INVALID,
  },
  {
    section: "8.2.2",
    what: "a field of HTTP/1.1 connections in a response resets the stream",
    bytes: [fieldsWith(["connection", "close"])],
    verdict: INVALID,
  },
  {
    section: "8.3.2",
    what: "a response without :status resets the stream",
    bytes: [headers(1, STATUS)],
    verdict: INVALID,
  },
  {
    section: "8.7",
    what: "REFUSED_STREAM allows the request to be sent again",
    bytes: [rstStream(1, 7)],
    verdict: events("refused 1"),
  },
];
