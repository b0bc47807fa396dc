/** The file locks of Walnut and etcd exclude each other: on log segments and on `db`. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { DiskFile, LockKind } from "../../../src/base/platform/exports.ts";
import { NodeDisk } from "../../../src/base/platform/node/exports.ts";
import { etcd, reference, skipReason, type EtcdName } from "../../support/binaries.ts";
import { runToEnd, TestServers, type MemberConfig } from "../../support/servers.ts";

const skip = skipReason();
const disk = new NodeDisk();

function segmentOf(memberConfig: MemberConfig): string {
  const folder = join(memberConfig.dataDir, "member", "wal");
  const names = readdirSync(folder).filter((name) => name.endsWith(".wal"));
  return join(folder, names.sort().at(-1)!);
}

const databaseOf = (memberConfig: MemberConfig): string =>
  join(memberConfig.dataDir, "member", "snap", "db");

async function canLock(path: string, kind: LockKind): Promise<boolean> {
  const file = await disk.open(path, "write");
  try {
    return file.tryLock(kind);
  } finally {
    await file.close();
  }
}

/** Runs `body` while this process holds a lock. */
async function withLock<T>(
  path: string,
  kind: LockKind,
  body: (file: DiskFile) => Promise<T>,
): Promise<T> {
  const file = await disk.open(path, "write");
  try {
    assert.equal(file.tryLock(kind), true, `${path} is not locked`);
    return await body(file);
  } finally {
    await file.close();
  }
}

for (const name of ["3.5.16", "newest"] satisfies EtcdName[]) {
  test(
    `the files of a running etcd ${name} cannot be locked; after it has stopped they can`,
    { skip },
    async (t) => {
      const testServers = TestServers.for(t);
      const memberConfig = await testServers.memberConfig();
      const server = await testServers.start(etcd(name), memberConfig);
      assert.equal(await canLock(segmentOf(memberConfig), "segment"), false);
      assert.equal(await canLock(databaseOf(memberConfig), "database"), false);
      assert.equal(await canLock(databaseOf(memberConfig), "database-shared"), false);
      await server.stop();
      assert.equal(await canLock(segmentOf(memberConfig), "segment"), true);
      assert.equal(await canLock(databaseOf(memberConfig), "database"), true);
    },
  );

  test(`etcd ${name} refuses to start if Walnut has locked a log segment`, { skip }, async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    await (await testServers.start(etcd(name), memberConfig)).stop();
    const { exit, log } = await withLock(segmentOf(memberConfig), "segment", () =>
      runToEnd(etcd(name), memberConfig, { readyWithinMs: 30_000 }),
    );
    assert.notEqual(exit, "still running");
    assert.match(log.join("\n"), /file already locked/);
    await (await testServers.start(etcd(name), memberConfig)).stop();
  });
}

test("etcd waits for a db that Walnut has locked, and logs it", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  await (await testServers.start(reference(), memberConfig)).stop();
  for (const kind of ["database", "database-shared"] satisfies LockKind[]) {
    // etcd logs it after 10 seconds. For the shared lock the test only checks that etcd does not
    // start to serve.
    const readyWithinMs = kind === "database" ? 12_000 : 2_000;
    const { exit, log } = await withLock(databaseOf(memberConfig), kind, () =>
      runToEnd(reference(), memberConfig, { readyWithinMs }),
    );
    assert.equal(exit, "still running");
    assert.doesNotMatch(log.join("\n"), /ready to serve client requests/);
    if (kind === "database") assert.match(log.join("\n"), /db file is flocked by another process/);
  }
  await (await testServers.start(reference(), memberConfig)).stop();
});
