/** What commands say and leave behind after an everyday mistake. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import test from "node:test";
import { HANG_MS } from "../../src/base/testing/until.js";
import { Walnut } from "../../src/embedding/index.js";
import { SecureSite } from "../support/secure-site.js";

test("a repeated compaction gets no advice to use a flag that it lacks", { timeout: HANG_MS }, async (t) => {
  const site = new SecureSite(t);
  const server = await Walnut.start({ dataDir: site.path("data"), unsafeNoFsync: true });
  try {
    site.env = { ETCDCTL_ENDPOINTS: server.clientUrls[0]! };
    await site.must("walnut put a 1; walnut put a 2; walnut compact 3");
    for (const line of ["compact 3", "get a --rev=2"])
      await site.fails(`walnut ${line}`, /has been compacted\nwalnut: .*already deleted: use a newer revision\n$/);
  } finally {
    await server.stop();
  }
});

test("no command writes a file where the path names a folder", { timeout: HANG_MS }, async (t) => {
  const site = new SecureSite(t);
  const server = await Walnut.start({ dataDir: site.path("data"), unsafeNoFsync: true });
  try {
    site.env = { ETCDCTL_ENDPOINTS: server.clientUrls[0]! };
    await site.must("walnut snapshot save ./a.");
    for (const command of ["snapshot save", "db salvage a. -o", "recover data --to end -o"])
      for (const path of ["missing/", "missing/."]) await site.fails(`walnut ${command} ${path}`, /has no file name/);
    assert.deepEqual(readdirSync(site.folder).sort(), ["a.", "data"]);
  } finally {
    await server.stop();
  }
});
