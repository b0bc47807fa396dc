/**
 * The table of `wal verify` for directories of real etcd, against the files that etcd opens and
 * purges at its next start.
 */
import assert from "node:assert/strict";
import { readdirSync, readlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { until } from "../../../src/base/test-support/until.ts";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import {
  directoryCount,
  namesWith,
  segmentsByIndex,
  segmentsWith,
} from "../../support/log-roles.ts";
import { chooseSeed } from "../../support/random.ts";
import { TestServers, type Server } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

interface Report {
  readonly files: readonly { readonly name: string; readonly role: string }[];
  readonly entries: readonly { readonly high: number }[];
  readonly replayedAfter: number;
}

/** About 45 of these fill a segment. */
const LARGE = Buffer.alloc(1_400_000, "x");
const FAST_ELECTION = ["--heartbeat-interval=10", "--election-timeout=100"];

/** The segments that a process has open. Its other descriptors may be closed meanwhile. */
function openSegments({ pid }: Server): string[] {
  const targets = readdirSync(`/proc/${pid}/fd`).flatMap((fd) => {
    try {
      return [basename(readlinkSync(`/proc/${pid}/fd/${fd}`))];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    }
  });
  return targets.filter((name) => name.endsWith(".wal")).sort();
}

/** Deletions of a large key fill the log, but not `db`. */
async function fill(server: Server, count: number): Promise<void> {
  // Field 1, of 1,400,000 bytes.
  const request = Buffer.concat([Uint8Array.of(0x0a, 0xc0, 0xb9, 0x55), LARGE]);
  for (let i = 0; i < count; i++) await server.client.send("/etcdserverpb.KV/DeleteRange", request);
  await server.client.put("filled", String(count));
}

test(
  "etcd replays and purges the segments that the table names",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    t.diagnostic(`WALNUT_SEED=${seed}`);
    const random = new SeededRandom(seed);
    const testServers = TestServers.for(t);
    const member = await testServers.memberConfig();
    const walDir = join(member.dataDir, "member", "wal");
    const segments = (): string[] => readdirSync(walDir).filter((name) => name.endsWith(".wal"));
    const seen = new Map<string, number>();
    let server = await testServers.start(etcd("newest"), member, {
      snapshotCount: 55,
      flags: FAST_ELECTION,
    });
    await fill(server, 55); // two segments, and a snapshot in the second
    for (let round = 0; round < directoryCount(2); round++) {
      const where = `WALNUT_SEED=${seed}, directory ${round}`;
      await fill(server, random.below(45));
      await (random.below(2) === 0 ? server.kill() : server.stop());
      const maxWals = `--max-wals=${random.between(1, 4)}`;
      const verified = await run(process.execPath, [
        ...walnut().command.slice(1),
        "wal",
        "verify",
        member.dataDir,
        "--json",
        maxWals,
      ]);
      assert.notEqual(verified.code, 1, verified.stdout + verified.stderr);
      const { files, entries, replayedAfter } = JSON.parse(verified.stdout) as Report;
      for (const { role } of files) seen.set(role, (seen.get(role) ?? 0) + 1);
      const byIndex = await segmentsByIndex(nodePlatform({ log: { level: "error" } }), walDir);

      // The start itself must take no snapshot, which would release more.
      const snapshotCount = entries.at(-1)!.high - replayedAfter + random.between(10, 60);
      server = await testServers.start(etcd("newest"), member, {
        snapshotCount,
        flags: [...FAST_ELECTION, maxWals],
      });
      const loaded = /"recovered v2 store from snapshot","snapshot-index":(\d+)/.exec(
        server.log.join("\n"),
      );
      assert.deepEqual(
        namesWith(files, "replayed"),
        segmentsWith(byIndex, Number(loaded?.[1] ?? 0) + 1, Infinity),
        where,
      );
      const purgeable = namesWith(files, "purgeable");
      await until(
        () => !segments().some((name) => purgeable.includes(name)),
        `the purge (${where})`,
      );
      await server.client.put("purged", "yes");
      // The start may have begun another one.
      const known = (name: string): boolean => files.some((file) => file.name === name);
      assert.deepEqual(
        segments().filter(known),
        namesWith(files, "kept", "opened", "replayed"),
        where,
      );
      assert.deepEqual(
        openSegments(server).filter(known),
        namesWith(files, "opened", "replayed"),
        where,
      );
    }
    t.diagnostic([...seen].join("; "));
  },
);
