import assert from "node:assert/strict";
import { test } from "node:test";
import { Deframer, frameMessage } from "./framing.js";

test("large messages that arrive in turns keep their bytes, each in a buffer of exactly its size", () => {
  const sizes = [16_384, 300_000, 32_768, 32_769, 65_536, 1_200_000, 100_000];
  const received: Uint8Array[][] = [[], [], []];
  const sent = received.map((_, stream) => sizes.map((size, i) => new Uint8Array(size).fill(1 + 10 * stream + i)));
  const inputs = sent.map((messages) => Buffer.concat(messages.map(frameMessage)));
  const deframers = received.map((all) => new Deframer(2 ** 21, (message) => all.push(message)));
  for (let turn = 0; received.some((all) => all.length < sizes.length); turn++) {
    for (const [stream, input] of inputs.entries()) {
      const step = 3_000 + 5_000 * stream;
      deframers[stream]!.push(input.subarray(turn * step, (turn + 1) * step));
    }
  }
  assert.deepEqual(received, sent);
  for (const message of received.flat()) assert.equal(message.buffer.byteLength, message.length);
});
