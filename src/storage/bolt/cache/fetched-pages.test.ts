/**
 * Urgent work and the pages that others have queued. `sim/cluster/slow-reads.long.test.ts` has the
 * calls of a member.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { FetchedPages } from "./fetched-pages.ts";
import { urgently } from "../page-miss.ts";

const [PAGE_BYTES, PAGES, LARGE] = [512, 400, 300];

test("an urgent read-ahead leaves a large page to the get that waits for it", async () => {
  const bytes = Buffer.alloc(PAGE_BYTES * PAGES);
  for (let id = 0; id < PAGES; id++) {
    bytes.writeUInt32LE(id, id * PAGE_BYTES);
    bytes[id * PAGE_BYTES + 8] = 2; // a leaf
  }
  bytes.writeUInt32LE(20, LARGE * PAGE_BYTES + 12); // its overflow pages
  const read = (into: Uint8Array, offset: number): Promise<number> =>
    Promise.resolve(bytes.copy(into, 0, offset));
  const locationOf = (id: number) => ({
    path: "db",
    pageSize: PAGE_BYTES,
    id,
    offset: id * PAGE_BYTES,
  });
  const pages = new FetchedPages({ read } as DiskFile, locationOf, 0, { now: () => 0 });
  const crowd = Array.from({ length: 8 }, (_, at) => pages.fetch([10 + 20 * at], PAGES));
  const get = pages.fetch([LARGE], PAGES).then(() => pages.has(LARGE));
  await Promise.all([...crowd, urgently(() => pages.fetch([LARGE], PAGES, true))]);
  assert.equal(await get, true);
});
