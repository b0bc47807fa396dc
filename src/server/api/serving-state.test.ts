import assert from "node:assert/strict";
import { test } from "node:test";
import { recordingLog } from "../../../sim/log.ts";
import type { MessageStream, UnaryCall } from "../../net/grpc/handler.ts";
import { NodeClock } from "../../base/platform/node/clock.ts";
import {
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus,
} from "../../base/proto/generated/grpc/health/v1/health.ts";
import { noMetrics } from "../member/metrics.ts";
import { healthHandlers } from "./services/health.ts";
import { ServingState } from "./serving-state.ts";
import { FakeMember } from "./test-support/fake-member.ts";

const { SERVING, NOT_SERVING } = HealthCheckResponse_ServingStatus;
const EVERYTHING = new Uint8Array(0);

/** A defragmentation that runs until `end` is called. */
function work(): { readonly run: () => Promise<void>; readonly end: () => void } {
  const { promise: done, resolve: end } = Promise.withResolvers<void>();
  return { run: () => done, end };
}

test("with the option, the health service reports NOT_SERVING during defragmentation", async () => {
  const log = recordingLog();
  const serving = new ServingState(log, true);
  const handlers = new Map(
    healthHandlers({
      clock: new NodeClock(),
      member: new FakeMember(),
      metrics: noMetrics,
      serving,
    }),
  );
  const hangUp = new AbortController();
  const call = { metadata: () => undefined, signal: hangUp.signal } as unknown as UnaryCall;
  const check = async (): Promise<number> => {
    const handler = handlers.get("/grpc.health.v1.Health/Check")!;
    assert.ok(handler.kind === "unary");
    return HealthCheckResponse.decode((await handler.handle(EVERYTHING, call))!).status;
  };
  const watched: number[] = [];
  const stream = {
    send: (message: Uint8Array) => watched.push(HealthCheckResponse.decode(message).status) > 0,
  } as unknown as MessageStream;
  const watch = handlers.get("/grpc.health.v1.Health/Watch")!;
  assert.ok(watch.kind === "bidirectional");
  watch.handle(stream, call);
  stream.onMessage(EVERYTHING);

  assert.equal(await check(), SERVING);
  const [first, second] = [work(), work()];
  const both = [serving.whileDefragmenting(first.run), serving.whileDefragmenting(second.run)];
  assert.equal(await check(), NOT_SERVING);
  first.end();
  await both[0];
  assert.equal(await check(), NOT_SERVING, "one is still running");
  second.end();
  await both[1];
  assert.equal(await check(), SERVING);
  assert.deepEqual(watched, [SERVING, NOT_SERVING, SERVING]);
  hangUp.abort();
  await assert.rejects(
    serving.whileDefragmenting(() => Promise.reject(new Error("the disk is full"))),
  );
  assert.deepEqual(watched, [SERVING, NOT_SERVING, SERVING], "a closed stream gets no status");
  assert.equal(serving.status, SERVING, "the status is reset after a failure");
  assert.deepEqual(
    log.lines.map(({ level, fields }) => `${level} ${String(fields["status"])}`),
    ["warn NOT_SERVING", "info SERVING", "warn NOT_SERVING", "info SERVING"],
  );
});

test("by default, a member keeps serving during defragmentation", async () => {
  const serving = new ServingState();
  let status: number | undefined;
  await serving.whileDefragmenting(() => {
    status = serving.status;
    return Promise.resolve();
  });
  assert.equal(status, SERVING);
});
