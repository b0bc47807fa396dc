import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from "../../base/proto/generated/etcdserverpb/lease.ts";
import { until } from "../../base/test-support/until.ts";
import { SharedRenewals } from "./shared-renewals.ts";
import type { Streams } from "./streams.ts";

test("renewals that queue up on a stream that is answered slowly move to a bounded number of others", async () => {
  let streams = 0;
  const openLongLived = () => {
    const answers = new PassThrough({ objectMode: true });
    let left = streams++ === 0 ? 1 : Infinity;
    const write = (bytes: Uint8Array) => {
      const answer = LeaseKeepAliveResponse.create({
        ...LeaseKeepAliveRequest.decode(bytes),
        TTL: 5,
      });
      return left-- > 0 && answers.write(LeaseKeepAliveResponse.encode(answer).finish());
    };
    const call = {
      write,
      cancel: () => answers.destroy(),
      [Symbol.asyncIterator]: () => answers[Symbol.asyncIterator](),
    };
    return Promise.resolve({ call });
  };
  const renewals = new SharedRenewals({ options: {}, openLongLived } as unknown as Streams);
  const renewed = new Set<bigint>();
  const lines = Array.from({ length: 100 }, () =>
    renewals.open({
      onResponse: ({ ID }) => void renewed.add(ID),
      onError: (error) => assert.fail(error),
    }),
  );
  const renewAll = (): void => lines.forEach((line, id) => line.send(BigInt(id)));
  renewAll();
  await sleep(600);
  assert.deepEqual([streams, renewed.size], [1, 1]);
  renewAll();
  await until(() => renewed.size === lines.length);
  assert.equal(streams, 33);
  for (const line of lines) line.close();
});
