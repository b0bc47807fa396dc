/** What commands say and leave behind after an everyday mistake. */
import assert from "node:assert/strict";
import { readdirSync, symlinkSync } from "node:fs";
import test from "node:test";
import { HANG_MS } from "../../src/base/test-support/until.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { walnut } from "../support/binaries.ts";
import { SecureSite } from "../support/secure-site.ts";

test(
  "a repeated compaction gets no advice to use a flag that it lacks",
  { timeout: HANG_MS },
  async (t) => {
    const site = new SecureSite(t);
    await using server = await Walnut.start({ dataDir: site.path("data"), unsafeNoFsync: true });
    site.env = { ETCDCTL_ENDPOINTS: server.clientUrls[0]! };
    await site.must("walnut put a 1; walnut put a 2; walnut compact 3");
    for (const line of ["compact 3", "get a --rev=2"]) {
      await site.fails(
        `walnut ${line}`,
        /has been compacted\nwalnut: .*already deleted: use a newer revision\n$/,
      );
    }
  },
);

test("no command writes a file where the path names a folder", { timeout: HANG_MS }, async (t) => {
  const site = new SecureSite(t);
  await using server = await Walnut.start({ dataDir: site.path("data"), unsafeNoFsync: true });
  site.env = { ETCDCTL_ENDPOINTS: server.clientUrls[0]! };
  await site.must("walnut snapshot save ./a.");
  for (const command of ["snapshot save", "db salvage a. -o", "recover data --to end -o"]) {
    for (const path of ["missing/", "missing/."]) {
      await site.fails(`walnut ${command} ${path}`, /has no file name/);
    }
  }
  assert.deepEqual(readdirSync(site.folder).sort(), ["a.", "data"]);
});

test("a restore names each directory that the start needs", { timeout: HANG_MS }, async (t) => {
  const site = new SecureSite(t);
  await (await Walnut.start({ dataDir: site.path("data"), unsafeNoFsync: true })).stop();
  for (const [flags, advice] of [
    ["--data-dir a", /with the same --name and --data-dir\n$/],
    ["--data-dir b --wal-dir b-log", /with the same --name, --data-dir and --wal-dir\n$/],
    ["--data-dir c --copy", /with this --data-dir: /],
    ["--data-dir d --copy --wal-dir d-log", /with this --data-dir and --wal-dir: /],
  ] as const) {
    assert.match(
      await site.must(
        `walnut snapshot restore data/member/snap/db --skip-hash-check ${flags} 2>&1`,
      ),
      advice,
    );
  }
});

test(
  "under the name etcdutl, defrag takes only a data directory",
  { timeout: HANG_MS },
  async (t) => {
    const site = new SecureSite(t);
    for (const name of ["etcdctl", "etcdutl"]) {
      symlinkSync(walnut().command.at(-1)!, site.path(name));
    }
    const as = (name: string): string => [...walnut().command.slice(0, -1), `./${name}`].join(" ");
    const server = await Walnut.start({ dataDir: site.path("data"), unsafeNoFsync: true });
    try {
      site.env = { ETCDCTL_ENDPOINTS: server.clientUrls[0]! };
      assert.match(await site.must(`${as("etcdctl")} defrag`), /^Finished defragmenting/);
      await site.fails(
        `${as("etcdutl")} defrag`,
        /^Error: required flag\(s\) "data-dir" not set\n$/,
      );
    } finally {
      await server.stop();
    }
    assert.match(await site.must(`${as("etcdutl")} defrag --data-dir data 2>&1`), /reduced from/);
  },
);
