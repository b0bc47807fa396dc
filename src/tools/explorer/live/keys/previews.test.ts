import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { until } from "../../../../base/test-support/until.ts";
import type {
  RangeRequest,
  RangeResponse,
} from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import { Previews } from "./previews.ts";

test("values are read five at a time, and again only when they have changed", async (t) => {
  const revisions = Array.from({ length: 30 }, () => 2);
  let [calls, open, mostOpen] = [0, 0, 0];
  const range = async ({ key }: RangeRequest): Promise<RangeResponse> => {
    calls++;
    mostOpen = Math.max(mostOpen, ++open);
    await nextTurn();
    open--;
    const modRevision = revisions[Number(Buffer.from(key).toString())]!;
    const keyValue = {
      key,
      value: Buffer.from(`v${modRevision}`),
      modRevision,
      createRevision: 2,
      version: 1,
      lease: 0n,
    };
    return { header: undefined, kvs: [keyValue], count: 1, more: false };
  };
  const previews = new Previews({ client: { range } }, assert.ifError);
  t.after(() => previews.task.close());
  const isCurrent = (): boolean =>
    revisions.filter(
      (revision, i) => previews.preview(String(i), revision)?.text !== `v${revision}`,
    ).length === 0;
  await until(isCurrent, "all values are read");
  revisions[7] = 3;
  await until(isCurrent, "the changed value is read");
  assert.deepEqual([calls, mostOpen], [31, 5]);
});
