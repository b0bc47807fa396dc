/**
 * Metadata of gRPC calls: with the same header fields, Walnut and etcd 3.5.30 serve the call,
 * reject it with the same text, or reset the stream.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { frameMessage } from "../../../src/net/grpc/framing.ts";
import { RawClient } from "../../../src/net/grpc/test-support/raw-client.ts";
import { Flag, FrameType } from "../../../src/net/http2/frames.ts";
import {
  data,
  frame,
  joined,
  literalBlock,
  REQUEST,
} from "../../../src/net/http2/test-support/peer.ts";
import { asReference, etcd, skipReason, underTest } from "../../support/binaries.ts";
import { encode } from "../../support/messages.ts";
import { TestServers, type Server } from "../../support/servers.ts";

type Fields = readonly (readonly [name: string, value: string])[];

const FRAME_BYTES = 16_384;
const VALID: Fields = REQUEST.map(([name, value]) => [
  name,
  name === ":path" ? "/etcdserverpb.KV/Range" : value,
]);
const withField = (name: string, value: string): Fields => [...VALID, [name, value]];
const instead = (name: string, value: string): Fields =>
  VALID.map((field) => (field[0] === name ? [name, value] : field));
const without = (name: string): Fields => VALID.filter((field) => field[0] !== name);

const BASE64 = [
  "AA==",
  "AA",
  "",
  "AB",
  "A",
  "**",
  "_-8",
  "AA,AA",
  " AA ",
  "AA=",
  "AAAA=",
  "A===",
  "AA=A",
  "AAA=AAAA",
  "AAAA*AAA",
  'a"b\\',
];
const VALUES = [" a", "a ", "\ta\t", " ", "a\tb", "a\u0001b", "a\u007fb", "a\nb", "a\u00e9"];
const NAMES = ["X", "", "a b", "a:b", "a/b", "a(b)", "!#$%&'*+-.^_`|~09"];

const CASES: readonly (readonly [name: string, fields: Fields])[] = [
  ...VALUES.map((value) => [`a value of ${JSON.stringify(value)}`, withField("x", value)] as const),
  ...NAMES.map((name) => [`a name of ${JSON.stringify(name)}`, withField(name, "a")] as const),
  ...BASE64.map(
    (value) => [`bytes of ${JSON.stringify(value)}`, withField("x-bin", value)] as const,
  ),
  ["a value of 70 KB", withField("x", "a".repeat(70_000))],
  ["a value of 1 MiB", withField("x", "a".repeat(2 ** 20))],
  [
    "1,000 fields",
    [...VALID, ...Array.from({ length: 1_000 }, (_, i) => [`x-${i}`, "a"] as const)],
  ],
  ["two hosts", [...VALID, ["host", "a"], ["host", "b"]]],
  ["a host", withField("host", "a")],
  ...[
    "connection",
    "keep-alive",
    "upgrade",
    "transfer-encoding",
    "grpc-status",
    "grpc-message",
  ].map((name) => [`the field ${name}`, withField(name, "x")] as const),
  ...["8", "3", "x", " 8"].map(
    (value) => [`a content-length of "${value}"`, withField("content-length", value)] as const,
  ),
  ...["gzip", " trailers", "Trailers"].map(
    (value) => [`te of "${value}"`, instead("te", value)] as const,
  ),
  ["no te", without("te")],
  ["no authority", without(":authority")],
  ["no scheme", without(":scheme")],
  ["no path", without(":path")],
  ["no method", without(":method")],
  ["a method of GET", instead(":method", "GET")],
  ["a path without a slash", instead(":path", "a/b")],
  ...["application/grpcx", " application/grpc", "application/grpc "].map(
    (type) => [`a type of "${type}"`, instead("content-type", type)] as const,
  ),
  [
    "two types, the last one valid",
    [...instead("content-type", "text/plain"), ["content-type", "application/grpc"]],
  ],
  ["two encodings", [...VALID, ["grpc-encoding", "snappy"], ["grpc-encoding", "identity"]]],
  ["two timeouts", [...VALID, ["grpc-timeout", "9S"], ["grpc-timeout", "x"]]],
  ["a bad timeout, then bad bytes", [...VALID, ["grpc-timeout", "x"], ["x-bin", "*"]]],
];

function headersOf(id: number, fields: Fields): Uint8Array {
  const block = joined(...fields.map((field) => literalBlock(field)));
  const pieces = [block.subarray(0, FRAME_BYTES)];
  for (let at = FRAME_BYTES; at < block.length; at += FRAME_BYTES) {
    pieces.push(block.subarray(at, at + FRAME_BYTES));
  }
  const last = pieces.length - 1;
  return joined(
    ...pieces.map((piece, i) =>
      frame(
        i === 0 ? FrameType.headers : FrameType.continuation,
        i === last ? Flag.endHeaders : 0,
        id,
        piece,
      ),
    ),
  );
}

/**
 * Makes all calls on one connection. Returns the status and text of each, or the code with which
 * its stream was reset.
 */
async function outcomes(t: test.TestContext, server: Server): Promise<Record<string, string>> {
  const client = await RawClient.connect(t, server.memberConfig.clientPort);
  const message = frameMessage(encode("RangeRequest", { key: Buffer.from("a") }));
  const results: Record<string, string> = {};
  for (const [i, [name, fields]] of CASES.entries()) {
    const id = 2 * i + 1;
    client.send(headersOf(id, fields), data(id, message));
    const find = (): string | undefined => {
      for (const answer of client.answers) {
        if (answer.kind === "reset" && answer.streamId === id) return `reset ${answer.code}`;
        if (answer.kind !== "headers" || answer.streamId !== id || !answer.ended) continue;
        const {
          ":status": http = "200",
          "grpc-status": status,
          "grpc-message": text,
        } = answer.fields;
        return `${http} ${status} ${text ?? ""}`;
      }
      return undefined;
    };
    await client.until(() => find() !== undefined);
    results[name] = find()!;
  }
  client.close();
  return results;
}

test("metadata is accepted and rejected as by etcd", { skip: skipReason() }, async (t) => {
  const testServers = TestServers.for(t);
  const expected = await outcomes(
    t,
    await testServers.start(etcd("newest"), await testServers.memberConfig()),
  );
  assert.deepEqual(
    await outcomes(
      t,
      await testServers.start(asReference(underTest()), await testServers.memberConfig()),
    ),
    expected,
  );
});
