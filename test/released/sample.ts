/**
 * Lets a build store a sample in each form that it has. The folder then contains `data` (the directory of a member that was killed), `archive`,
 * `backup` with the key `identity` that was made for it, and `state.json` with what the member served.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { until } from "../../src/base/testing/until.js";
import { figuresOf } from "../compat/stored-directories.js";
import { metricsOf } from "../support/metrics-page.js";
import { freePort } from "../support/ports.js";
import type { Server, TestServers } from "../support/servers.js";
import { versionsOf } from "../support/versions.js";
import type { Build } from "./build.js";
import type { Interface } from "./interface.js";
import { candidatePaths, listMetrics, listRoutes } from "./list-served.js";

/** What a member serves. A restore of a backup keeps `content`, but raises the revision. */
export interface State {
  readonly revision: number;
  readonly hash: number;
  readonly version: string;
  readonly content: { readonly pairs: unknown; readonly lease: string; readonly users: unknown };
}

/** Asks a member for it. */
export async function stateOf(server: Server): Promise<State> {
  const post = async (path: string, body: object): Promise<Record<string, unknown>> => {
    const response = await fetch(`http://${server.address}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
    return (await response.json()) as Record<string, unknown>;
  };
  const { kvs: pairs } = await post("kv/range", { key: "AA==", range_end: "AA==" });
  const { users } = await post("auth/user/list", {});
  const { revision, hash, lease } = await figuresOf(server);
  return {
    revision,
    hash,
    version: (await versionsOf(server)).etcdcluster,
    content: { pairs, lease: String(lease), users },
  };
}

/** @param found says which forms the build has, and gets the routes and metrics that exist only with them */
export async function storeSample(
  build: Build,
  testServers: TestServers,
  folder: string,
  found: Interface,
): Promise<void> {
  mkdirSync(folder);
  const hasBackup = found.has("flag --backup-url");
  const dataDir = join(folder, "data");
  const flags = hasBackup ? await prepareBackup(folder) : [];
  const server = await testServers.start(
    build.binary,
    { ...(await testServers.memberConfig("sample")), dataDir },
    { snapshotCount: 50, flags },
  );
  const archiverAddress = `127.0.0.1:${await freePort()}`;
  // Releases before 0.8.0 reject the flag for a folder, and later ones need it.
  const knowsPlain =
    found.has("command archive") && (await build.walnut("help", "archive", "run")).includes("--backup-recipient=none");
  const [node, ...args] = [
    ...build.binary.command,
    "archive",
    dataDir,
    `--to=${join(folder, "archive")}`,
    ...(knowsPlain ? ["--backup-recipient=none"] : []),
    `--endpoints=${server.address}`,
    `--listen-metrics-url=http://${archiverAddress}`,
  ];
  const archiver = found.has("command archive") ? spawn(node, args, { stdio: "ignore" }) : undefined;
  const archiverEnd = archiver && once(archiver, "close");
  try {
    // The writes follow the first snapshots, so that a restore needs the log.
    if (archiver) await untilMetric(archiverAddress, "walnut_archive_snapshot_index", 1);
    if (hasBackup) await untilMetric(server.address, "walnut_backup_timeline", 1);
    await write(build, server);
    const { index: raftIndex } = await server.client.status();
    if (archiver) await untilMetric(archiverAddress, "walnut_archive_last_index", raftIndex);
    if (hasBackup) await untilMetric(server.address, "walnut_backup_last_index", raftIndex);
    if (archiver) await listMetrics(archiverAddress, found);
  } finally {
    archiver?.kill();
    await archiverEnd;
  }
  await listMetrics(server.address, found);
  await listRoutes(server, await candidatePaths(build), found);
  writeFileSync(join(folder, "state.json"), JSON.stringify(await stateOf(server)));
  await server.kill();
}

/** Returns the member's flags. */
async function prepareBackup(folder: string): Promise<string[]> {
  const identity = await generateX25519Identity();
  writeFileSync(join(folder, "identity"), `${identity}\n`, { mode: 0o600 });
  mkdirSync(join(folder, "backup"));
  return [
    `--backup-url=${pathToFileURL(join(folder, "backup")).href}`,
    `--backup-recipient=${await identityToRecipient(identity)}`,
  ];
}

async function write(build: Build, { client, address }: Server): Promise<void> {
  for (let i = 1; i <= 130; i++) await client.put(`k${i}`, `v${i}`);
  await client.call("LeaseGrant", { ID: 7, TTL: 9999 });
  await client.call("Put", { key: Buffer.from("leased"), lease: 7 });
  await build.walnut("user", "add", "ann:secret", `--endpoints=${address}`);
  await client.call("DeleteRange", { key: Buffer.from("k1") });
  await client.call("Compact", { revision: 20, physical: true });
  await client.put("last", "yes");
}

/** The process may not listen yet. */
async function untilMetric(address: string, name: string, least: number): Promise<void> {
  const isReached = async (): Promise<boolean> =>
    ((await metricsOf(address).catch(() => undefined))?.series.get(name) ?? 0) >= least;
  await until(isReached, `${name} is at least ${least}`, { everyMs: 100 });
}
