/** Compares what `replay` and `walnut recover` give with the hashes that real etcd had. */
import { join } from "node:path";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { replay } from "../../src/recovery/replay/replay.ts";
import { CHEAP_PASSWORDS } from "./auth.ts";
import { etcd, walnut } from "./binaries.ts";
import { hashAt, noteHashes, type NotedHash } from "./noted-hashes.ts";
import type { SeededRandom } from "../../src/base/test-support/seeded-random.ts";
import { restoreFlags, type TestServers } from "./servers.ts";
import { run, type Output } from "./tools.ts";

/** A data directory of a stopped etcd, and the hashes that it had. */
export interface NotedLog {
  readonly dataDir: string;
  readonly notes: readonly NotedHash[];
}

const SNAPSHOT_COUNT = 500;

/** Runs real etcd under a mixed load. */
export async function noteLog(
  testServers: TestServers,
  random: SeededRandom,
  revisions: number,
): Promise<NotedLog> {
  const server = await testServers.start(etcd("newest"), await testServers.memberConfig(), {
    flags: CHEAP_PASSWORDS,
    snapshotCount: SNAPSHOT_COUNT,
  });
  const notes = await noteHashes(server.client, random, revisions);
  await server.stop();
  return { dataDir: server.memberConfig.dataDir, notes };
}

/** Replays the log once and compares each hash on the way. Returns a line for each difference. */
export async function compareReplay(
  testServers: TestServers,
  { dataDir, notes }: NotedLog,
): Promise<string[]> {
  const left = [...notes];
  const wrong: string[] = [];
  await replay(nodePlatform({ log: { level: "warn" } }), {
    walDir: join(dataDir, "member", "wal"),
    database: join(testServers.folder, "replayed.db"),
    onEntry: async ({ entry, store }) => {
      const [note] = left;
      if (note === undefined || store.revision < note.revision) return;
      left.shift();
      const difference = compare(note, await store.hashKv(note.revision));
      if (difference !== undefined) wrong.push(`entry ${entry.index}, ${difference}`);
    },
  });
  return [...wrong, ...left.map(({ revision }) => `revision ${revision} was not reached`)];
}

function compare(
  expected: NotedHash,
  found: Pick<NotedHash, "hash" | "compactRevision">,
): string | undefined {
  const { revision, hash, compactRevision } = expected;
  const compacted = Math.max(0, found.compactRevision);
  if (found.hash === hash && compacted === Math.max(0, compactRevision)) return undefined;
  return `revision ${revision}: hash ${found.hash} since ${compacted}, etcd had ${hash} since ${compactRevision}`;
}

export async function runWalnut(...args: readonly string[]): Promise<Output> {
  const [command, ...first] = walnut().command;
  return run(command!, [...first, ...args]);
}

/**
 * Recovers a revision, restores it with etcdutl and asks etcd for its hash.
 *
 * @returns what differs
 */
export async function compareRestored(
  testServers: TestServers,
  { dataDir }: NotedLog,
  note: NotedHash,
): Promise<string | undefined> {
  const memberConfig = await testServers.memberConfig("default");
  const snapshot = `${memberConfig.dataDir}.db`;
  const recovered = await runWalnut(
    "recover",
    dataDir,
    "--to",
    `rev:${note.revision}`,
    "-o",
    snapshot,
  );
  if (recovered.code !== 0) return recovered.stderr;
  const restored = await run(etcd("newest").etcdutl, [
    "snapshot",
    "restore",
    snapshot,
    ...restoreFlags(memberConfig),
  ]);
  if (restored.code !== 0) return restored.stderr;
  const server = await testServers.start(etcd("newest"), memberConfig, { flags: CHEAP_PASSWORDS });
  const found = await hashAt(server.client, note.revision);
  await server.stop();
  return compare(note, found);
}
