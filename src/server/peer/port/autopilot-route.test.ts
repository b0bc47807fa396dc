import assert from "node:assert/strict";
import { test } from "node:test";
import { ATTACHMENT_BYTES_MAX } from "../../../storage/membership/peer-transport.ts";
import { PeerFixture } from "../test-support/fixture.ts";

test("bytes attached to a question arrive if they are read, up to the limit", async (t) => {
  const fixture = PeerFixture.for(t);
  const [asker, answerer] = [await fixture.openPort(), await fixture.openPort()];
  let received: Uint8Array | undefined;
  answerer.autopilot.serve(async (question, read) => {
    received = question === "read" ? await read!() : undefined;
    return question;
  });
  const ask = (question: string, bytes: Uint8Array): Promise<unknown> =>
    asker.autopilot.ask(answerer.listenUrls, question, 30_000, bytes);
  const bytes = Uint8Array.from({ length: ATTACHMENT_BYTES_MAX }, (_, i) => i % 251);
  assert.deepEqual(await ask("read", bytes), { text: "read" });
  assert.ok(Buffer.from(bytes).equals(received!));
  assert.deepEqual(await ask("ignore", bytes.subarray(0, 100)), { text: "ignore" });
  assert.equal(await ask("read", new Uint8Array(ATTACHMENT_BYTES_MAX + 1)), undefined);
  assert.equal(received, undefined);
});
