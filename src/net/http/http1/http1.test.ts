/**
 * Heads and bodies of HTTP/1.1 without a server.
 * `test/server/transport/transport-http1.compat.test.ts` compares the results with real etcd.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { BodyFault, BodyReader } from "./body.ts";
import { HeadBuffer, parseHead, type RequestHead } from "./head.ts";

const ascii = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "latin1"));
const headOf = (text: string): RequestHead => {
  const found = parseHead(ascii(text));
  assert.ok(!("status" in found), JSON.stringify(found));
  return found;
};
const rejectionOf = (text: string): string | undefined => {
  const found = parseHead(ascii(text));
  return "status" in found ? found.text : undefined;
};
const post = (lines: string): string => `POST / HTTP/1.1\r\nHost: a\r\n${lines}\r\n`;

test("a head is parsed correctly at every split, and the bytes after it are kept", () => {
  const text = "GET /a HTTP/1.1\nHost: b\r\nX: 1\r\n  2 \r\nx:3\r\n\r\nGET";
  for (let cut = 1; cut < text.length - 3; cut++) {
    const buffer = new HeadBuffer();
    buffer.add(ascii(text.slice(0, cut)));
    const early = buffer.takeHead();
    buffer.add(ascii(text.slice(cut)));
    const bytes = early ?? buffer.takeHead();
    assert.ok(bytes, `cut at ${cut}`);
    const head = headOf(Buffer.from(bytes).toString("latin1"));
    assert.deepEqual([head.method, head.target, head.fields.get("x")], ["GET", "/a", ["1 2", "3"]]);
    assert.equal(Buffer.from(buffer.takeRest()).toString(), "GET");
  }
});

test("requests with an ambiguous body length are rejected", () => {
  const lengths: readonly (readonly [lines: string, expected: unknown])[] = [
    ["", { kind: "length", bytes: 0 }],
    ["Content-Length: 5\r\n", { kind: "length", bytes: 5 }],
    ["Content-Length: 5\r\nContent-Length: 5\r\n", { kind: "length", bytes: 5 }],
    ["Transfer-Encoding: Chunked\r\nContent-Length: 5\r\n", { kind: "chunked" }],
    ["Content-Length: 5\r\nContent-Length: 6\r\n", "400 Bad Request"],
    ["Content-Length: 5\r\nContent-Length: 05\r\n", "400 Bad Request"],
    ["Content-Length: 5, 5\r\n", "400 Bad Request"],
    ["Content-Length: +5\r\n", "400 Bad Request"],
    ["Content-Length: 0x5\r\n", "400 Bad Request"],
    ["Content-Length : 5\r\n", "400 Bad Request: invalid header name"],
    ["Transfer-Encoding: chunked\r\nContent-Length: 5\r\nContent-Length: 6\r\n", "400 Bad Request"],
    ["Transfer-Encoding: gzip, chunked\r\n", "Unsupported transfer encoding"],
    [
      "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n",
      "Unsupported transfer encoding",
    ],
    ["Transfer-Encoding: \x0bchunked\r\n", "400 Bad Request"],
    ["X: a\rTransfer-Encoding: chunked\r\n", "400 Bad Request"],
  ];
  for (const [lines, expected] of lengths) {
    const found = parseHead(ascii(post(lines)));
    assert.deepEqual("status" in found ? found.text : found.body, expected, lines);
  }
});

test("invalid hosts, versions and too many lines are rejected with Go's texts", () => {
  assert.equal(
    rejectionOf("GET / HTTP/1.1\r\n\r\n"),
    "400 Bad Request: missing required Host header",
  );
  assert.equal(rejectionOf("GET / HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n"), "400 Bad Request");
  assert.equal(
    rejectionOf("GET / HTTP/1.1\r\nHost: a b\r\n\r\n"),
    "400 Bad Request: malformed Host header",
  );
  assert.equal(
    rejectionOf("GET / HTTP/2.0\r\nHost: a\r\n\r\n"),
    "505 HTTP Version Not Supported: unsupported protocol version",
  );
  assert.equal(rejectionOf(post("A: b\r\n".repeat(10_001))), "431 Request Header Fields Too Large");
  assert.equal(headOf("GET / HTTP/1.0\r\n\r\n").keepsAlive, false);
});

/** Returns the content of a body and the bytes after it. */
function readBody(text: string, cut: number): { content: string; rest: string; fault?: string } {
  let content = "";
  const reader = new BodyReader({ kind: "chunked" }, (bytes) => {
    content += Buffer.from(bytes).toString("latin1");
  });
  let rest = "";
  try {
    for (const part of [text.slice(0, cut), text.slice(cut)]) {
      rest += part.slice(reader.push(ascii(part)));
    }
  } catch (error) {
    assert.ok(error instanceof BodyFault);
    return { content, rest, fault: error.message };
  }
  return { content, rest };
}

test("chunks are parsed correctly at every split; extensions and trailers are ignored", () => {
  const text =
    '3;a="b"\r\nabc\r\n00A \t\r\n0123456789\r\n1a\r\nabcdefghijklmnopqrstuvwxyz\r\n00000001\r\n!\r\n0\r\nX: 1\nY: 2\r\n\r\nGET';
  for (let cut = 0; cut <= text.length; cut++) {
    assert.deepEqual(readBody(text, cut), {
      content: "abc0123456789abcdefghijklmnopqrstuvwxyz!",
      rest: "GET",
    });
  }
});

test("chunks that could be interpreted differently are rejected", () => {
  const faults = {
    "3\nabc\r\n": "chunked line ends with bare LF",
    "3;a\rb\r\nabc\r\n": "invalid CR in chunked line",
    " 3\r\nabc\r\n": "invalid byte in chunk length",
    "0x3\r\nabc\r\n": "invalid byte in chunk length",
    "-3\r\nabc\r\n": "invalid byte in chunk length",
    "\r\nabc\r\n": "empty hex number for chunk length",
    "00000000000000003\r\nabc\r\n": "http chunk length too large",
    "3\r\nabcd\r\n": "malformed chunked encoding",
    "3\r\nabc\n0\r\n\r\n": "malformed chunked encoding",
    "0\r\nX 1\r\n\r\n": "malformed MIME header line",
    [`3;${"a".repeat(5_000)}\r\n`]: "header line too long",
    [`0\r\nX: ${"a".repeat(5_000)}\r\n\r\n`]: "http: suspiciously long trailer after chunked body",
  };
  for (const [text, fault] of Object.entries(faults)) {
    assert.equal(readBody(text, 2).fault, fault, text.slice(0, 40));
  }
});
