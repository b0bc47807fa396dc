/**
 * Lets a build store a sample. The folder then contains `data` (the directory of a member that was
 * killed), `backup` with the key `identity` that was made for it, and `state.json` with what the
 * member served. Samples up to 0.7.0 may also have an `archive` in the older format.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { until } from "../../src/base/test-support/until.ts";
import { figuresOf } from "../storage/stored-directories.ts";
import { metricsOf } from "../support/metrics-page.ts";
import type { Server, TestServers } from "../support/servers.ts";
import { versionsOf } from "../support/versions.ts";
import type { Build } from "./build.ts";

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
    const response = await fetch(`http://${server.address}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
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

/** Makes `folder`, and stores the sample in it. */
export async function storeSample(
  build: Build,
  testServers: TestServers,
  folder: string,
): Promise<void> {
  mkdirSync(folder);
  const server = await testServers.start(
    build.binary,
    { ...(await testServers.memberConfig("sample")), dataDir: join(folder, "data") },
    { snapshotCount: 50, flags: await prepareBackup(folder) },
  );
  // The writes follow the first snapshot, so that a restore needs the log.
  await untilMetric(server.address, "walnut_backup_timeline", 1);
  await write(build, server);
  await untilMetric(
    server.address,
    "walnut_backup_last_index",
    (await server.client.status()).index,
  );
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

async function untilMetric(address: string, name: string, least: number): Promise<void> {
  const isReached = async (): Promise<boolean> =>
    ((await metricsOf(address)).series.get(name) ?? 0) >= least;
  await until(isReached, `${name} is at least ${least}`, { everyMs: 100 });
}
