import assert from "node:assert/strict";
import test from "node:test";
import { nextStep } from "./failure.ts";

test("only the refusal of a waiting member says that a request had no effect", () => {
  const stepFor = (text: string): string =>
    nextStep(`rpc error: code = Unavailable desc = ${text}`)!;
  assert.match(stepFor("there is no connection available"), /has rejected the request/);
  assert.match(stepFor("walnut: m2 does not answer"), /has rejected the request/);
  assert.match(stepFor("walnut: the disk is stalled"), /may or may not have been applied/);
});

test("a restore into a directory with data names both ways out", () => {
  assert.match(
    nextStep('data-dir "d" not empty or could not be read')!,
    /a new --data-dir, or move the old one aside/,
  );
});
