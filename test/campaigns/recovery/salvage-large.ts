/**
 * `npm run campaign -- salvage-large [--megabytes 2000]`: `walnut doctor --fix --accept-loss` on a
 * large `db` with ten damaged pages, one of them a branch. It needs twice that space in `TMPDIR`.
 * Fails above 500 MB of memory, without progress, or if more keys are lost than the pages had.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readSync, rmSync, statSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { encodeKeyValue } from "../../../src/base/proto/fast/key-value.ts";
import { NODE_FLAGS } from "../../../src/cli/process/role.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { buildFile, type SortedKeyValues } from "../../../src/storage/bolt/salvage/build-file.ts";
import { tableOf, withDatabaseFile } from "../../../src/storage/data-directory/database-file.ts";
import { layoutOf } from "../../../src/storage/data-directory/layout.ts";
import { BUCKETS } from "../../../src/storage/mvcc/backend/backend.ts";
import { revisionBytes } from "../../../src/storage/mvcc/revisions/revision.ts";
import { walnut } from "../../support/binaries.ts";

const MEMORY_MB_MAX = 500;
const PAGE = 4096;
const VALUE_BYTES = 800;
const ROWS_PER_PAGE = 4;
const DAMAGED_LEAVES = 9;
/**
 * Makes standard error a terminal for the progress bars, and reports the largest size of the
 * process.
 */
const PROBE = `process.stderr.isTTY = true; process.on("exit", () => console.error(process.getBuiltinModule("fs").readFileSync("/proc/self/status", "utf8")));`;

const { values } = parseArgs({ options: { megabytes: { type: "string", default: "2000" } } });
const rowCount = Math.ceil((Number(values.megabytes) * 1e6) / PAGE) * ROWS_PER_PAGE;
const keyCount = Math.floor(rowCount * 0.9);
const platform = nodePlatform({ log: { level: "warn" } });

function run(...args: string[]): { stdout: string; stderr: string } {
  const [node, ...rest] = walnut([
    ...NODE_FLAGS.commands,
    `--import=data:text/javascript,${encodeURIComponent(PROBE)}`,
  ]).command;
  const { status, stdout, stderr } = spawnSync(node!, [...rest, ...args], {
    encoding: "utf8",
    maxBuffer: 2 ** 28,
  });
  assert.equal(status, 0, `walnut ${args.join(" ")}: ${stdout}${stderr}`);
  return { stdout, stderr };
}

/** The last tenth of the revisions changes keys a second time. */
function* rows(): SortedKeyValues {
  const value = new Uint8Array(VALUE_BYTES).fill(120);
  for (let i = 0; i < rowCount; i++) {
    const number = i % keyCount;
    const key = Buffer.from(
      `/registry/pods/namespace-${number % 1000}/pod-${String(number).padStart(12, "0")}`,
    );
    const pair = {
      key,
      value,
      createRevision: number + 2,
      modRevision: i + 2,
      version: i < keyCount ? 1 : 2,
      lease: 0n,
    };
    yield [revisionBytes(i + 2, 0), encodeKeyValue(pair)];
  }
}

/** A restored directory, whose log cannot replace `db`. */
async function makeDirectory(folder: string): Promise<string> {
  const [first, dataDir] = [join(folder, "first"), join(folder, "data")];
  await (await Walnut.start({ dataDir: first })).stop();
  run(
    "snapshot",
    "restore",
    layoutOf(first).dbPath,
    "--skip-hash-check",
    "--bump-revision=0",
    "--data-dir",
    dataDir,
  );
  const { dbPath } = layoutOf(dataDir);
  const buckets = await withDatabaseFile(platform, dbPath, (read) => {
    const table = tableOf(read);
    const pairsOf = (name: string): SortedKeyValues =>
      table.keys(name).map((key) => [key, table.get(name, key)!.slice()] as const);
    return new Map<string, SortedKeyValues>(
      Object.values(BUCKETS).map((name) => [name, pairsOf(name)]),
    );
  });
  const file = await platform.disk.open(dbPath, "replace");
  await buildFile(file, PAGE, buckets.set(BUCKETS.key, rows()));
  await file.close();
  return dataDir;
}

function damage(dbPath: string): void {
  const file = openSync(dbPath, "r+");
  const header = Buffer.alloc(16);
  for (let i = 0; i <= DAMAGED_LEAVES; i++) {
    const kind = i === 0 ? 1 : 2;
    let page = Math.floor(((i + 0.5) / (DAMAGED_LEAVES + 1)) * (rowCount / ROWS_PER_PAGE));
    while (readSync(file, header, 0, 16, page * PAGE) === 16 && header.readUint16LE(8) !== kind) {
      page++;
    }
    writeSync(file, Buffer.alloc(PAGE), 0, PAGE, page * PAGE);
  }
  closeSync(file);
}

const folder = mkdtempSync(join(tmpdir(), "walnut-salvage-"));
try {
  const dataDir = await makeDirectory(folder);
  const { dbPath } = layoutOf(dataDir);
  const megabytes = Math.round(statSync(dbPath).size / 1e6);
  damage(dbPath);
  const began = performance.now();
  const { stdout, stderr } = run("doctor", dataDir, "--fix", "--accept-loss", "--json");
  const seconds = Math.round((performance.now() - began) / 1000);
  const { verdict, salvage } = JSON.parse(stdout) as {
    verdict: string;
    salvage: { damage: unknown[]; keyCount: number };
  };
  const memory = Math.round((Number(/VmHWM:\s*(\d+)/.exec(stderr)![1]) * 1024) / 1e6);
  const bars = [...stderr.matchAll(/([A-Z][a-z ]+) [=-]+ \d+%/g)].map(([, title]) => title!);
  console.log(
    `db of ${megabytes} MB, ${salvage.damage.length} damaged pages: ${salvage.keyCount} of ${keyCount} keys kept`,
  );
  console.log(
    `${seconds} s, ${memory} MB of memory, ${bars.length} updates of the progress: ${[...new Set(bars)].join(", ")}`,
  );
  assert.equal(verdict, "healthy");
  assert.ok(
    salvage.keyCount >= keyCount - DAMAGED_LEAVES * ROWS_PER_PAGE,
    "only the keys of the damaged leaves are lost",
  );
  assert.ok(bars.includes("Reading the tree") && bars.includes("Writing"), "the progress is shown");
  assert.ok(memory < MEMORY_MB_MAX, `less than ${MEMORY_MB_MAX} MB of memory`);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
