import assert from "node:assert/strict";
import test from "node:test";
import { ManualClock } from "../../../net/http/test-support/manual-clock.ts";
import { RejectedPeers } from "./rejected-peers.ts";

const caller = (address: string) => ({ clusterId: "c2", address, peerUrl: "http://m2:2380" });

test("a caller is reported once while it keeps calling, and not after it has stopped", () => {
  const clock = new ManualClock();
  const peers = new RejectedPeers(clock);
  peers.add(caller("10.0.0.1"));
  for (let i = 0; i < 3; i++) {
    clock.advance(5_000);
    peers.add(caller("10.0.0.2"));
  }
  assert.deepEqual(peers.recent(), [caller("10.0.0.2")]);
  clock.advance(11_000);
  assert.deepEqual(peers.recent(), []);
});

test("of many callers, the latest are kept", () => {
  const peers = new RejectedPeers(new ManualClock());
  for (let i = 0; i < 100; i++) peers.add(caller(`10.0.0.${i}`));
  assert.deepEqual([peers.recent().length, peers.recent().at(-1)], [16, caller("10.0.0.99")]);
});
