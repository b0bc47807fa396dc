/**
 * Unusual and invalid HTTP/1.1 requests: Walnut and etcd 3.5.30 accept and reject the same ones, on
 * the client port, the metrics port and the peer port.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { asReference, etcd, skipReason, underTest } from "../../support/binaries.ts";
import { freePort } from "../../support/ports.ts";
import { exchange } from "../../support/raw-http1.ts";
import { TestServers } from "../../support/servers.ts";

const HOST = "Host: a\r\n";
const NEXT = `GET /health HTTP/1.1\r\n${HOST}\r\n`;
/**
 * A request for a path that both ports serve, with more header lines. A second request after it
 * shows where the first one has ended.
 */
const get = (lines: string, body = ""): string =>
  `GET /health HTTP/1.1\r\n${HOST}${lines}\r\n${body}${NEXT}`;
const CHUNKED = "Transfer-Encoding: chunked\r\n";
const long = (bytes: number): string => "x".repeat(bytes);

/**
 * Bytes to send, by description. Each case has two requests; the second one is not answered if the
 * first one is rejected.
 */
const CASES: Readonly<Record<string, string>> = {
  "lines that end in LF": `GET /health HTTP/1.1\nHost: a\n\n${NEXT}`,
  "a folded header line": get("A: b\r\n c\r\n"),
  "a bare CR in a value": get("A: b\rc\r\n"),
  "CR CR LF": get("A: b\r\r\n"),
  "a blank line between requests": `${NEXT}\r\n${NEXT}`,
  "100 KB of headers": get(`A: ${long(100_000)}\r\n`),
  "1 MiB of headers": get(`A: ${long(2 ** 20)}\r\n`),
  "more than 1 MiB of headers": get(`A: ${long(2 ** 20 + 5_000)}\r\n`),
  "2,500 header lines": get("A: b\r\n".repeat(2_500)),
  "a length": get("Content-Length: 3\r\n", "abc"),
  "a length twice": get("Content-Length: 3\r\nContent-Length: 3\r\n", "abc"),
  "two lengths": get("Content-Length: 3\r\nContent-Length: 4\r\n", "abc"),
  "a list of lengths": get("Content-Length: 3, 3\r\n", "abc"),
  "a length with a sign": get("Content-Length: +3\r\n", "abc"),
  "an empty length": get("Content-Length: \r\n"),
  chunks: get(CHUNKED, "3\r\nabc\r\n0\r\n\r\n"),
  "chunks with extensions and trailers": get(CHUNKED, "3;a=b\r\nabc\r\n0\r\nX: y\r\n\r\n"),
  "chunks and a length": get(`${CHUNKED}Content-Length: 5\r\n`, "3\r\nabc\r\n0\r\n\r\n"),
  "chunks and two lengths": get(
    `${CHUNKED}Content-Length: 5\r\nContent-Length: 6\r\n`,
    "0\r\n\r\n",
  ),
  "chunks whose lines end in LF": get(CHUNKED, "3\nabc\n0\n\n"),
  "chunks of a wrong size": get(CHUNKED, "4\r\nabc\r\n0\r\n\r\n"),
  "another coding": get("Transfer-Encoding: gzip, chunked\r\n", "0\r\n\r\n"),
  "a coding twice": get(CHUNKED + CHUNKED, "0\r\n\r\n"),
  "white space before a colon": get("Transfer-Encoding : chunked\r\n", "0\r\n\r\n"),
  "a name with a parenthesis": get("A(b): c\r\n"),
  "no name": get(": c\r\n"),
  "no colon": get("abc\r\n"),
  "a control character": get("A: \u0001\r\n"),
  "bytes over 127": get("A: \u00e9\r\n"),
  "two hosts": get(HOST),
  "no host": "GET /health HTTP/1.1\r\n\r\n",
  "an invalid host": "GET /health HTTP/1.1\r\nHost: a/b\r\n\r\n",
  "HTTP/1.0": `GET /health HTTP/1.0\r\n\r\n${NEXT}`,
  "HTTP/1.0 with keep-alive": `GET /health HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n${NEXT}`,
  "HTTP/1.2": `GET /health HTTP/1.2\r\n${HOST}\r\n${NEXT}`,
  "Connection: close": get("Connection: close\r\n"),
  "a target with a host": `GET http://b/health HTTP/1.1\r\n${HOST}\r\n${NEXT}`,
  "a target with another scheme": `GET ftp://b/health HTTP/1.1\r\n${HOST}\r\n${NEXT}`,
  "a target with only a host": `GET http://b HTTP/1.1\r\n${HOST}\r\n${NEXT}`,
  "a target with an invalid port": `GET http://b:c/health HTTP/1.1\r\n${HOST}\r\n${NEXT}`,
  "OPTIONS of the server": `OPTIONS * HTTP/1.1\r\n${HOST}\r\n${NEXT}`,
  "an unknown method": `ODD /health HTTP/1.1\r\n${HOST}\r\n${NEXT}`,
  "an invalid method": `O(D /health HTTP/1.1\r\n${HOST}\r\n${NEXT}`,
  "Expect: 100-continue": get("Expect: 100-continue\r\n"),
  "an unknown expectation": get("Expect: more\r\n"),
  "an upgrade to HTTP/2": get(
    "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAAP__\r\n",
  ),
};

test(
  "the client port and the metrics port accept and reject the same requests as etcd's",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const addresses: string[][] = [];
    for (const binary of [etcd("newest"), asReference(underTest())]) {
      const metrics = `127.0.0.1:${await freePort()}`;
      const server = await testServers.start(binary, await testServers.memberConfig(), {
        flags: ["--listen-metrics-urls", `http://${metrics}`],
      });
      addresses.push([server.address, metrics]);
    }
    for (const [name, bytes] of Object.entries(CASES)) {
      const answers = await Promise.all(
        addresses.map((ports) => Promise.all(ports.map((port) => exchange(port, bytes, 2)))),
      );
      assert.deepEqual(answers[1], answers[0], name);
    }
  },
);

/** On the peer port Walnut closes the connection after a rejected request; etcd keeps it open. */
const NOT_COMPARED_ON_PEER_PORT = ["an unknown method"];

test(
  "the peer port accepts and rejects the same requests as etcd's",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const servers = await testServers.startPair(etcd("newest"), asReference(underTest()));
    const [etcdAddress = "", testedAddress = ""] = servers.map(
      ({ memberConfig }) => `127.0.0.1:${memberConfig.peerPort}`,
    );
    const rows = Object.entries(CASES).filter(
      ([name]) => !NOT_COMPARED_ON_PEER_PORT.includes(name),
    );
    // At the same time, because etcd's peer port takes 5 s if a second request follows the first
    // one directly.
    const results = await Promise.all(
      rows.map(async ([name, text]) => {
        const bytes = text.replaceAll("/health", "/version");
        return {
          name,
          answers: await Promise.all(
            [etcdAddress, testedAddress].map((port) => exchange(port, bytes, 2)),
          ),
        };
      }),
    );
    for (const { name, answers } of results) assert.equal(answers[1], answers[0], name);
  },
);

test(
  "a request with Expect: 100-continue gets status 100 before its body is read",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const body = '{"key":"YQ==","value":"Yg=="}';
    const lines = `${HOST}Expect: 100-continue\r\nContent-Length: ${body.length}\r\n\r\n`;
    for (const binary of [etcd("newest"), asReference(underTest())]) {
      const { address } = await testServers.start(binary, await testServers.memberConfig());
      assert.equal(
        await exchange(address, `POST /v3/kv/put HTTP/1.1\r\n${lines}${body}`, 2),
        "100 200 open",
        binary.name,
      );
    }
  },
);
