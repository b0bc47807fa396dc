import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import test from "node:test";
import { SimClock } from "../../../../sim/clock.ts";
import { Calls } from "./calls.ts";
import type { Dialer } from "../dialing/dialer.ts";
import { PIPELINING_HEADER } from "../wire/headers.ts";
import { peerTimeouts } from "../timeouts.ts";

test("a member that pauses with 40 calls gets only a few new connections, and its late responses count", async () => {
  const clock = new SimClock();
  const sockets: Duplex[] = [];
  let hanging = 0;
  const connect = () => {
    if (sockets.length === 40) {
      return new Promise(() => {
        hanging++;
      });
    }
    const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
    sockets.push(socket);
    return Promise.resolve(Object.assign(socket, { setTimeout: () => socket }));
  };
  const calls = new Calls("https://m2:2380", {
    dialer: { connect } as unknown as Dialer,
    clock,
    timeouts: peerTimeouts(),
  });
  for (const pauseMs of [0, 3_000]) {
    const answers = [];
    for (; answers.length < 40; await new Promise(setImmediate)) {
      answers.push(calls.send({ method: "POST", path: "/leases", timeoutMs: 7_000 }));
    }
    await clock.run(pauseMs);
    for (const socket of sockets) {
      socket.push(`HTTP/1.1 200 OK\r\n${PIPELINING_HEADER}: 1\r\nContent-Length: 0\r\n\r\n`);
    }
    assert.ok((await Promise.all(answers)).every(({ status }) => status === 200));
  }
  assert.ok(hanging > 0 && hanging <= 16, `${hanging} handshakes`);
});
