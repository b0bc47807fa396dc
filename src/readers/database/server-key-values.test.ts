import assert from "node:assert/strict";
import { test } from "node:test";
import { type RangeRequest, RangeResponse } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../client/client.ts";
import { ServerKeyValues } from "./server-key-values.ts";

const KEY_VALUES = Array.from({ length: 300 }, (_, number) =>
  KeyValue.create({ key: Buffer.from(`key/${1_000 + number}`) }),
);

function range({ key, limit }: RangeRequest): Promise<RangeResponse> {
  const rest = KEY_VALUES.filter((keyValue) => Buffer.compare(keyValue.key, key) >= 0);
  const kvs = rest.slice(0, limit);
  return Promise.resolve(
    RangeResponse.create({ kvs, more: rest.length > limit, count: rest.length }),
  );
}

test("each page reports how many of all keys have been read", async () => {
  const server = await ServerKeyValues.open({ range } as Client, "the server");
  const reports: string[] = [];

  await Array.fromAsync(server.keyValues({}, (done, total) => reports.push(`${done} of ${total}`)));

  assert.deepEqual(reports, ["50 of 300", "250 of 300", "300 of 300"]);
});
