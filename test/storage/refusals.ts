/**
 * Data directories that a member must reject: with an error that names the file, an exit code other
 * than 0, and without changing anything on the disk.
 */
import { createHash } from "node:crypto";
import { chmodSync, cpSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { openBolt } from "../../src/storage/bolt/exports.ts";
import { silentLog } from "../../src/base/platform/log.ts";
import { NodeClock, NodeDisk } from "../../src/base/platform/node/exports.ts";
import { etcd, type ServerBinary } from "../support/binaries.ts";
import type { Exit } from "../support/running.ts";
import {
  filesBelow,
  runToEnd,
  type MemberConfig,
  type TestServers,
  type StartOptions,
} from "../support/servers.ts";
import { lastError } from "../campaigns/disk/strace.ts";

/**
 * Behaviour of real etcd 3.5 with the same directory. Tests with etcd check that the scenario is
 * set up correctly.
 */
type EtcdResult = "refuses" | "serves";

/** A directory that must be rejected. */
export interface Scenario {
  readonly title: string;
  readonly etcdResult: EtcdResult;
  /**
   * Creates the directory and returns the options for the server. `cleanUp` reverts changes outside
   * the directory's content.
   */
  readonly prepare: (
    testServers: TestServers,
    memberConfig: MemberConfig,
  ) => Promise<{ options?: StartOptions; cleanUp?: () => unknown }>;
}

const SNAPSHOT_COUNT = 10;

/** Creates the directory of a member of real etcd with some keys. */
async function createFilled(
  testServers: TestServers,
  memberConfig: MemberConfig,
  puts = 30,
): Promise<void> {
  const server = await testServers.start(etcd("3.5.16"), memberConfig, {
    snapshotCount: SNAPSHOT_COUNT,
  });
  for (let i = 0; i < puts; i++) await server.client.put(`k${i}`, `v${i}`);
  await server.stop();
}

const below = (memberConfig: MemberConfig, ...path: string[]): string =>
  join(memberConfig.dataDir, "member", ...path);

export const SCENARIOS: readonly Scenario[] = [
  {
    title: "a full disk",
    etcdResult: "refuses",
    prepare: async (testServers, memberConfig) => {
      await createFilled(testServers, memberConfig);
      const paths = [
        "",
        ...filesBelow(memberConfig.dataDir).map((file) => `/${file}`),
        "/member/wal/0.tmp",
        "/member/wal/1.tmp",
      ];
      const calls = "?write,?pwrite64,?writev,?pwritev,?pwritev2,?fallocate";
      const where = paths.flatMap((path) => ["-P", memberConfig.dataDir + path]);
      const inject = ["-e", `trace=${calls}`, "-e", `inject=${calls}:error=ENOSPC:when=1+`];
      return {
        options: {
          wrap: [
            "strace",
            "-D",
            "-f",
            "-q",
            "-o",
            `${memberConfig.dataDir}.strace`,
            ...where,
            ...inject,
          ],
        },
      };
    },
  },
  {
    title: "a read-only directory",
    etcdResult: "refuses",
    prepare: async (testServers, memberConfig) => {
      await createFilled(testServers, memberConfig);
      const folders = [
        memberConfig.dataDir,
        below(memberConfig),
        below(memberConfig, "wal"),
        below(memberConfig, "snap"),
      ];
      const files = filesBelow(memberConfig.dataDir).map((file) =>
        join(memberConfig.dataDir, file),
      );
      const modes = [...folders, ...files].map(
        (path) => [path, statSync(path).mode & 0o777] as const,
      );
      for (const [path, mode] of modes) chmodSync(path, mode & ~0o222);
      const cleanUp = (): void => {
        for (const [path, mode] of modes) chmodSync(path, mode);
      };
      // Root can write everywhere unless it drops this capability.
      const wrap =
        process.getuid?.() === 0
          ? { wrap: ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] }
          : {};
      return { options: wrap, cleanUp };
    },
  },
  {
    title: "a directory in use by a running etcd",
    etcdResult: "refuses",
    prepare: async (testServers, memberConfig) => {
      const other = { ...(await testServers.memberConfig()), dataDir: memberConfig.dataDir };
      const holder = await testServers.start(etcd("3.5.16"), other);
      await holder.client.put("held", "by etcd");
      // While it is paused, etcd keeps its locks and writes nothing that would look like a change
      // by the server under test.
      process.kill(holder.pid, "SIGSTOP");
      const cleanUp = async (): Promise<void> => {
        process.kill(holder.pid, "SIGCONT");
        await holder.stop();
      };
      return { cleanUp };
    },
  },
  {
    title: "the log of one cluster and the store of another",
    etcdResult: "serves",
    prepare: async (testServers, memberConfig) => {
      const other = await testServers.memberConfig("m2");
      await createFilled(testServers, memberConfig, 5);
      await createFilled(testServers, other, 5);
      rmSync(below(memberConfig, "snap"), { recursive: true });
      cpSync(below(other, "snap"), below(memberConfig, "snap"), { recursive: true });
      return {};
    },
  },
  {
    title: "a directory of etcd 3.8",
    etcdResult: "serves",
    prepare: async (testServers, memberConfig) => {
      await createFilled(testServers, memberConfig);
      await writeStorageVersion(below(memberConfig, "snap", "db"), "3.8.0");
      return {};
    },
  },
];

/** Sets the storage version in the bucket `meta`, as newer versions of etcd do. */
async function writeStorageVersion(file: string, version: string): Promise<void> {
  const db = await openBolt(
    { disk: new NodeDisk(), clock: new NodeClock(), log: silentLog },
    file,
    { create: false },
  );
  const transaction = db.beginWrite();
  transaction.bucket(Buffer.from("meta"))!.put(Buffer.from("storageVersion"), Buffer.from(version));
  await transaction.commit();
  await db.close();
}

/** A hash of the names, modes and contents of all files below a folder. */
function treeHash(folder: string): string {
  const hash = createHash("sha256");
  for (const file of filesBelow(folder)) {
    const path = join(folder, file);
    hash
      .update(`${file} ${statSync(path).mode} ${statSync(path).size}\n`)
      .update(readFileSync(path));
  }
  return hash.digest("hex");
}

export interface Refusal {
  readonly exit: Exit | "still running";
  readonly sentence: string;
  readonly log: readonly string[];
  /** Whether any file was added, removed or changed. */
  readonly changed: boolean;
  readonly served: boolean;
  readonly dataDir: string;
}

const WITHIN_MS = 90_000; // a start first waits 30 s for a locked database

/** Starts a server on the directory of a scenario and returns the result. */
export async function run(
  testServers: TestServers,
  scenario: Scenario,
  binary: ServerBinary,
): Promise<Refusal> {
  const memberConfig = await testServers.memberConfig();
  const { options, cleanUp } = await scenario.prepare(testServers, memberConfig);
  try {
    const before = treeHash(memberConfig.dataDir);
    const { exit, log } = await runToEnd(binary, memberConfig, {
      ...options,
      readyWithinMs: WITHIN_MS,
    });
    return {
      exit,
      log,
      sentence: lastError(log) ?? "",
      changed: treeHash(memberConfig.dataDir) !== before,
      served: log.some((line) => line.includes("ready to serve client requests")),
      dataDir: memberConfig.dataDir,
    };
  } finally {
    await cleanUp?.();
  }
}
