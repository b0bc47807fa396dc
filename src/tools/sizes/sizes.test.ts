import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { gibibytes, mebibytes } from "../../base/units.ts";
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import { openDatabase } from "../../readers/database/open.ts";
import { adviseOnSizes } from "./size-advice.ts";
import { measureSizes, type SizesReport } from "./sizes.ts";
import type { KeyHistory } from "../../readers/database/key-sorter.ts";
import { PrefixSizes } from "./prefix-sizes.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

test("the parts of a db written by real etcd add up to the file, and the prefixes to its keys", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sizes-"));
  try {
    const path = join(directory, "db");
    writeFileSync(
      path,
      gunzipSync(
        readFileSync(
          join(import.meta.dirname, "../../storage/mvcc/test-support/golden/etcd.db.gz"),
        ),
      ),
    );
    const database = await openDatabase(nodePlatform(), { path });
    const report = await measureSizes(database, { partsMax: 10, keysMax: 3 });
    const { live, history, overhead, other, free, reserved } = report.file;
    for (const part of Object.values(report.file)) {
      assert.ok(part >= 0, JSON.stringify(report.file));
    }
    assert.equal(live + history + overhead + other + free + reserved, readFileSync(path).length);
    let keyValues = 0;
    for await (const batch of database.keyValues()) keyValues += batch.length;
    assert.equal(report.keys, keyValues);
    const sum = (figure: (part: SizesReport["prefixes"][number]) => number): number =>
      report.prefixes.reduce((total, part) => total + figure(part), 0);
    assert.equal(
      sum(({ keys }) => keys),
      keyValues,
    );
    assert.equal(
      sum(({ liveBytes, historyBytes }) => liveBytes + historyBytes),
      live + history,
    );
    const [first, second] = report.mostVersions;
    assert.ok(first!.versions >= second!.versions && second!.versions > 1);
    assert.equal(report.problems, 0);
    await database.close();
  } finally {
    rmSync(directory, { recursive: true });
  }
});

/** `/registry/KIND/NAMESPACE/NAME` with a size of 100 for each, and some other keys. */
function registry(sizes: PrefixSizes, kinds: Readonly<Record<string, number>>): void {
  const names = Object.entries(kinds).flatMap(([kind, count]) =>
    Array.from({ length: count }, (_, i) => `/registry/${kind}/space-${i % 2}/${i}`),
  );
  for (const name of [...names, "/top", "compact_rev_key"].sort()) {
    const facts = {
      main: 2,
      sub: 0,
      isDeletion: name.endsWith("/0"),
      newestBytes: 100,
      valueBytes: 10,
    };
    sizes.add({ ...facts, key: utf8(name), versions: 1, totalBytes: 100 } satisfies KeyHistory);
  }
}

const listed = (sizes: PrefixSizes, partsMax: number): string[] =>
  sizes.parts(partsMax).map(({ prefix, kind, prefixes, keys, versions }) => {
    let suffix = "";
    if (kind === "others") suffix = ` ${prefixes} others`;
    else if (kind === "directly") suffix = " directly";
    return `${new TextDecoder().decode(prefix)}${suffix} ${keys}/${versions}`;
  });

test("large prefixes are divided where that is more informative, or at a given depth", () => {
  const many = Object.fromEntries(Array.from({ length: 1_200 }, (_, i) => [`small-${i}`, 1]));
  const byShare = new PrefixSizes();
  registry(byShare, { pods: 3_000, events: 2_000, ...many });
  assert.deepEqual(listed(byShare, 5), [
    "/registry/events/ 1999/2000",
    "/registry/pods/space-0/ 1499/1500",
    "/registry/pods/space-1/ 1500/1500",
    "/registry/ 1200 others 0/1200",
    " directly 2/2",
  ]);
  const atDepth = new PrefixSizes(utf8(""), 2);
  registry(atDepth, { pods: 4, events: 2, leases: 1 });
  assert.deepEqual(listed(atDepth, 3), [
    "/registry/pods/ 3/4",
    "/registry/events/ 1/2",
    " 2 others 2/3",
  ]);
});

test("the advice has the commands for the largest gains, in their order", () => {
  const file = { live: 0, history: 0, overhead: 0, other: 0, free: 0, reserved: 0 };
  const report = { bytes: mebibytes(100), file, revision: 77, hasSpaceAlarm: false } as SizesReport;
  const stopped = { endpointFlag: "", stoppedPath: "/var/lib/my etcd" };
  const running = { endpointFlag: "--endpoints=http://10.0.0.1:2379", stoppedPath: undefined };
  const commands = (
    changes: Partial<SizesReport>,
    target: typeof stopped | typeof running,
  ): string[] => adviseOnSizes({ ...report, ...changes }, target).map(({ command }) => command);
  assert.deepEqual(commands({}, stopped), []);
  assert.deepEqual(commands({ file: { ...file, free: mebibytes(50) } }, stopped), [
    "walnut defrag --data-dir='/var/lib/my etcd'",
  ]);
  assert.deepEqual(
    commands(
      { bytes: gibibytes(2), hasSpaceAlarm: true, file: { ...file, history: gibibytes(1) } },
      running,
    ),
    [
      "walnut compaction --physical 77 --endpoints=http://10.0.0.1:2379",
      "walnut defrag --endpoints=http://10.0.0.1:2379",
      "--quota-backend-bytes=8589934592",
      "walnut alarm disarm --endpoints=http://10.0.0.1:2379",
    ],
  );
});
