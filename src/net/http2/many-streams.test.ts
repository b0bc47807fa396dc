/** The budgets of a connection with many more streams than their bursts. */
import assert from "node:assert/strict";
import test from "node:test";
import { SettingId } from "./frames.ts";
import {
  ascii,
  HEAD,
  headers,
  rstStream,
  settings,
  TestPeer,
  TRAILERS,
  windowUpdate,
} from "./test-support/peer.ts";

const NONE = new Uint8Array(0);
const COUNT = 5_000;

function open(peer: TestPeer, round = 0): number[] {
  const ids = Array.from({ length: COUNT }, (_, i) => (round * COUNT + i) * 2 + 1);
  for (const id of ids) peer.send(headers(id));
  assert.equal(peer.connection.streamCount, COUNT);
  return ids;
}

test("a client may cancel all its calls at once, and again after they have waited", () => {
  const peer = TestPeer.greeted();
  for (let round = 0; round < 3; round++) {
    const ids = open(peer, round);
    if (round > 0) peer.now += 2_000;
    for (const id of ids) peer.send(rstStream(id));
  }
  assert.equal(peer.fault, undefined);
});

test("repeated bursts of rapid resets end the connection all the same", () => {
  const peer = TestPeer.greeted();
  for (let round = 0; round < 2; round++) {
    for (const id of open(peer, round)) peer.send(rstStream(id));
  }
  assert.equal(peer.fault, "enhanceYourCalm");
});

test("a client may acknowledge the data of all its streams at once, and cancel them after their end", () => {
  const peer = TestPeer.greeted();
  const ids = open(peer);
  for (const id of ids) {
    peer.connection.respond(peer.stream(id), HEAD);
    peer.connection.send(peer.stream(id), NONE, ascii("a"));
    peer.connection.finish(peer.stream(id), TRAILERS);
    peer.output();
  }
  for (const id of ids) {
    peer.send(windowUpdate(id, 1), windowUpdate(0, 1), rstStream(id), rstStream(id));
  }
  assert.equal(peer.fault, undefined);
});

test("SETTINGS cost more with many streams, so that a flood of them ends as soon", () => {
  const peer = TestPeer.greeted();
  open(peer);
  for (let i = 0; i < 201; i++) peer.send(settings([SettingId.initialWindowSize, i]));
  assert.equal(peer.fault, "enhanceYourCalm");
});

test("each stream gets a slot before any gets a second one", () => {
  const peer = TestPeer.greeted();
  const ids = Array.from({ length: 50 }, (_, i) => i * 2 + 1);
  for (const id of ids) {
    peer.send(headers(id));
    peer.connection.respond(peer.stream(id), HEAD);
    peer.connection.send(peer.stream(id), NONE, new Uint8Array(60_000));
  }
  const served: number[] = [];
  while (served.length < ids.length) {
    for (const received of peer.output()) {
      if (received.kind === "data") served.push(received.streamId);
    }
    peer.send(windowUpdate(0, 200_000));
  }
  assert.deepEqual(served.slice(0, ids.length), ids);
});
