/**
 * The log of a running member, read through `RemoteLog` while the member writes, purges and
 * restarts.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { nodePlatform } from "../../../src/base/platform/node/node-platform.ts";
import { AuthDefinition } from "../../../src/base/proto/generated/etcdserverpb/auth.ts";
import { until } from "../../../src/base/test-support/until.ts";
import { Client } from "../../../src/client/client.ts";
import { Etcd } from "../../../src/client/exports.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { IgnoringReceiver, LogReader } from "../../../src/storage/wal/follow/log-reader.ts";
import { readFinalEntries } from "../../../src/readers/log/entries/final-entries.ts";
import { RemoteLog } from "../../../src/readers/remote/remote-log.ts";

const platform = nodePlatform({ log: { level: "warn" } });
const ROOT = { name: "root", password: "top" };

/** A member with authentication and small segments. */
class Fixture {
  readonly #t: TestContext;
  readonly #dataDir = mkdtempSync(join(tmpdir(), "walnut-remote-"));
  #server!: Walnut;
  root!: Etcd;

  private constructor(t: TestContext) {
    this.#t = t;
  }

  static async start(t: TestContext): Promise<Fixture> {
    const fixture = new Fixture(t);
    await fixture.#listen("http://127.0.0.1:0");
    const { client } = fixture.#server.client;
    const { userAdd, userGrantRole, authEnable } = AuthDefinition.methods;
    await client.auth(userAdd, userAdd.requestType.create(ROOT));
    await client.auth(userGrantRole, { user: "root", role: "root" });
    await client.auth(authEnable, {});
    fixture.root = new Etcd(fixture.#url, { user: ROOT.name, password: ROOT.password });
    t.after(async () => {
      await fixture.root.close();
      await fixture.#server.stop();
      rmSync(fixture.#dataDir, { recursive: true });
    });
    return fixture;
  }

  async restart(): Promise<void> {
    const url = this.#url;
    await this.#server.stop();
    await this.#listen(url);
  }

  async open(keepsCopies = false): Promise<RemoteLog> {
    const callTimeoutMs = 30_000;
    const log = await RemoteLog.open([this.#url], {
      localDisk: platform.disk,
      temporaryDirectory: tmpdir(),
      keepsCopies,
      callTimeoutMs,
      openClient: (url) =>
        new Client({ endpoints: [url], dialTimeoutMs: 500, callTimeoutMs, user: ROOT }),
    });
    this.#t.after(() => log.close());
    return log;
  }

  /** Writes until the oldest segment is purged. */
  async purge(): Promise<void> {
    const oldestSegment = (): string | undefined =>
      readdirSync(join(this.#dataDir, "member/wal")).find((name) => name.endsWith(".wal"));
    const before = oldestSegment();
    await until(async () => {
      await this.root.put("filler", "x".repeat(3000));
      return oldestSegment() !== before;
    }, "a purge");
  }

  get #url(): string {
    return this.#server.clientUrls[0]!;
  }

  async #listen(listenClientUrls: string): Promise<void> {
    this.#server = await Walnut.start({
      dataDir: this.#dataDir,
      listenClientUrls,
      member: { segmentBytes: 4096, snapshotBytes: 4096, catchUpEntries: 5 },
      auth: { bcryptCost: 4 },
      log: "error",
    });
  }
}

/** Returns the recorded revision of each entry. */
async function revisionsOf({ disk, source }: RemoteLog): Promise<(number | undefined)[]> {
  const revisions: (number | undefined)[] = [];
  await readFinalEntries(
    { ...platform, disk },
    source,
    {},
    {
      onEntries: (entries) =>
        void revisions.push(...entries.map(({ outcome }) => outcome.revision)),
      onDamage: (damage) => assert.fail(JSON.stringify(damage)),
    },
  );
  return revisions;
}

test("a log has the outcome of the last write, and stands still until it waits for more", async (t) => {
  const member = await Fixture.start(t);
  const { revision: first } = await member.root.put("a", "1");
  const log = await member.open();
  const { revision: second } = await member.root.put("a", "2");
  await member.open();
  assert.equal((await revisionsOf(log)).at(-1), first);

  await log.source.waitForMore!();
  assert.equal((await revisionsOf(log)).at(-1), second);
});

test("an open segment holds back no purge, and its reader goes on with what is left", async (t) => {
  const member = await Fixture.start(t);
  await member.purge();
  const log = await member.open();
  const receiver = new IgnoringReceiver();
  const events: string[] = [];
  receiver.onPurged = () => void events.push("purged");
  receiver.onDamage = () => void events.push("damage");
  receiver.onEntry = () => void events.push("entry");
  const beforeSegment = async (): Promise<void> => {
    if (events.length === 0) await member.purge();
  };

  const dependencies = { ...platform, disk: log.disk };
  const reader = new LogReader(
    dependencies,
    log.source.walDir,
    Object.assign(receiver, { beforeSegment }),
  );
  await reader.read();
  assert.deepEqual([...new Set(events)], ["purged", "entry"]);
});

test("a restart ends a reading, unless everything was fetched", async (t) => {
  const member = await Fixture.start(t);
  await member.purge();
  const [lazy, fetched] = [await member.open(), await member.open(true)];
  await fetched.disk.fetchAll(() => undefined);
  const revisions = await revisionsOf(lazy);

  await member.purge();
  await member.restart();
  await assert.rejects(revisionsOf(lazy), { code: "LOG_MEMBER_LOST" });
  const fetchedRevisions = await revisionsOf(fetched);
  assert.deepEqual(fetchedRevisions.slice(0, revisions.length), revisions);
});
