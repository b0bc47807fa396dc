/**
 * Quiet watches, `close` and IDs from untyped programs, against Walnut and against old and new
 * versions of etcd.
 */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import type { WatchResponse } from "../../src/base/proto/generated/etcdserverpb/watch.ts";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import {
  type Client,
  Etcd,
  Mutex,
  PutRequest,
  Session,
  WatchCreateRequest,
} from "../../src/client/exports.ts";
import { SharedWatches } from "../../src/client/watches/shared-watches.ts";
import { Watch } from "../../src/client/watches/watch.ts";
import { Relay } from "../campaigns/client/client-laws/relay.ts";
import { older, skipWithoutOlder } from "../server/cluster/versions.ts";
import { etcd as release, type ServerBinary, skipReason, underTest } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { skipWithout } from "../support/tools.ts";
import { NGINX, startNginx } from "../campaigns/api/sweep/nginx.ts";

const skip = skipReason() || skipWithoutOlder() || skipWithout(NGINX, "nginx");
const OFTEN = { intervalMs: 50, responseMs: 50 };

interface Scene {
  /** Reaches the server directly. */
  readonly root: Etcd;
  /** Another client; it is closed at the end. */
  readonly connect: (url: string) => Etcd;
  readonly relay: Relay;
  readonly nginxUrl: string;
  /** Whether the server's answers to progress requests can be ahead of events. */
  readonly answersEarly: boolean;
}

/** A watch that is being read. */
class Reader {
  readonly watch: Watch;
  readonly revisions: number[] = [];
  connections = 0;
  isCanceled = false;

  constructor(watches: SharedWatches, key: string, startRevision = 0) {
    const request = WatchCreateRequest.create({ key: Buffer.from(key), startRevision });
    this.watch = new Watch(request, watches, {
      connected: () => this.connections++,
      disconnected: () => undefined,
    });
    void this.#read();
  }

  async #read(): Promise<void> {
    for await (const { events, canceled } of this.watch.answers()) {
      for (const { kv } of events) this.revisions.push(kv!.modRevision);
      if (canceled) this.isCanceled = true;
    }
  }
}

const watchesOf = (client: Client): SharedWatches =>
  new SharedWatches(client.watchStreams(), false, OFTEN);

async function writeOthers(root: Etcd): Promise<number> {
  await root.put("other", "1");
  return (await root.put("other", "2")).revision;
}

const PARTS: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  "a quiet watch follows the store's revision, unless the server's word on it may be early": async (
    scene,
  ) => {
    const { root, relay, answersEarly } = scene;
    const watches = watchesOf(scene.connect(relay.urls[0]!).client);
    const quiet = new Reader(watches, "quiet");
    await until(() => quiet.connections === 1);
    const began = quiet.watch.next;
    const revision = await writeOthers(root);
    // Each of these keeps newer servers from answering.
    const blockers = [
      new Reader(watches, "next", revision + 1),
      new Reader(watches, "far", revision + 1_000),
    ];
    if (answersEarly) {
      let messages = 0;
      relay.onMessage = () => messages++;
      await until(() => messages > 12);
      assert.equal(quiet.watch.next, began);
    } else {
      await until(() => quiet.watch.next > revision);
      await root.client.compact({ revision, physical: true });
    }
    await relay.cut(0);
    const puts = [await root.put("quiet", ""), await root.put("next", "")];
    await until(
      () => quiet.isCanceled || (quiet.revisions.length > 0 && blockers[0]!.revisions.length > 0),
    );
    assert.deepEqual(
      [quiet.revisions, blockers[0]!.revisions],
      [[puts[0]!.revision], [puts[1]!.revision]],
    );
  },

  "a watch whose progress requests were dropped follows the store's revision again": async (
    scene,
  ) => {
    const { root, relay, answersEarly } = scene;
    const start = (await writeOthers(root)) + 1;
    // Newer servers do not answer until this revision exists.
    const quiet = new Reader(watchesOf(scene.connect(relay.urls[0]!).client), "dropped", start);
    await until(() => quiet.connections === 1);
    let messages = 0;
    relay.onMessage = () => messages++;
    await until(() => messages > 12);
    const revision = await writeOthers(root);
    if (!answersEarly) await until(() => quiet.watch.next > revision);
    const put = await root.put("dropped", "");
    await until(() => quiet.revisions.length > 0);
    assert.deepEqual([quiet.revisions, quiet.connections], [[put.revision], 1]);
  },

  "a compacted watch does not stop the progress of the others": async ({ root }) => {
    const watches = new SharedWatches(root.client.watchStreams());
    const other = new Watch(
      WatchCreateRequest.create({ key: Buffer.from("not compacted") }),
      watches,
    );
    await other.read();
    await root.client.compact({ revision: await writeOthers(root), physical: true });
    const compacted = new Reader(watches, "compacted", 1);
    await until(() => compacted.isCanceled);
    other.requestProgress();
    assert.equal(((await other.read()) as WatchResponse).watchId, -1);
    other.close();
  },

  "nginx does not cut a quiet watch": async ({ root, connect, nginxUrl }) => {
    const { client } = connect(nginxUrl);
    const quiet = new Reader(watchesOf(client), "behind nginx");
    await until(() => quiet.connections === 1);
    // This one asks for no progress in time, and so shows when nginx's time is up.
    const never = { intervalMs: HANG_MS, responseMs: HANG_MS };
    const silent = new Reader(
      new SharedWatches(client.watchStreams(), false, never),
      "behind nginx",
    );
    await until(() => silent.connections === 2);
    await root.put("behind nginx", "");
    await until(() => quiet.revisions.length === 1);
    assert.equal(quiet.connections, 1);
  },

  "a quiet watch outlasts more than 1 MiB of other watches' requests through nginx": async (
    scene,
  ) => {
    const watches = watchesOf(scene.connect(scene.nginxUrl).client);
    const quiet = new Reader(watches, "among many");
    await until(() => quiet.connections === 1);
    for (let count = 0; count < 30; count++) {
      const other = new Watch(
        WatchCreateRequest.create({ key: Buffer.alloc(50_000, "k") }),
        watches,
      );
      await other.read();
      other.close();
    }
    await scene.root.put("among many", "");
    await until(() => quiet.revisions.length === 1);
    assert.equal(quiet.connections, 1);
  },

  "progress that is requested while a watch catches up skips no event": async ({
    root,
    connect,
    relay,
  }) => {
    const revisions: number[] = [];
    for (const value of "abc") revisions.push((await root.put("history", value)).revision);
    const newest = await writeOthers(root);
    const request = WatchCreateRequest.create({
      key: Buffer.from("history"),
      startRevision: revisions[0]!,
    });
    const watch = connect(relay.urls[0]!).client.watch(request);
    await watch.read();
    const asking = setInterval(() => watch.requestProgress(), 5);
    const seen: number[] = [];
    try {
      for await (const { events, header, mayBeEarly } of watch.answers()) {
        seen.push(...events.map(({ kv }) => kv!.modRevision));
        if (seen.length === revisions.length) break;
        assert.ok(
          events.length > 0 || mayBeEarly === true,
          `progress ${header?.revision} of ${newest} came early`,
        );
        await relay.cut(0);
        clearInterval(asking);
      }
    } finally {
      clearInterval(asking);
    }
    assert.deepEqual(seen, revisions);
  },

  "a mirror has every write after sync": async ({ root }) => {
    await root.put("mirrored/key", "0");
    for (let round = 1; round <= 3; round++) {
      // A new watch is behind for a moment, in which an old server reports progress all the same.
      const mirror = await root.mirror({ prefix: "mirrored/" });
      await root.put("mirrored/key", `${round}`);
      await writeOthers(root);
      await mirror.sync();
      assert.equal(mirror.get("mirrored/key"), `${round}`);
      mirror.close();
    }
  },

  "after close, nothing that the client began holds or creates a key": async ({
    root,
    connect,
    relay,
  }) => {
    const begin = {
      lock: (etcd: Etcd) => etcd.lock("closed/lock", { ttlSeconds: 600 }),
      campaign: (etcd: Etcd) => etcd.campaign("closed/election", "", { ttlSeconds: 600 }),
      register: (etcd: Etcd) => etcd.register("closed/registration", "", { ttlSeconds: 600 }),
    };
    for (const [name, call] of Object.entries(begin)) {
      for (let messages = 1; messages <= 4; messages++) {
        const etcd = connect(relay.urls[0]!);
        // Its revocation keeps the connection open for a while.
        await etcd.lease({ ttlSeconds: 600 });
        relay.delayMs.responses = 20;
        let left = messages;
        const closed = new Promise<void>((resolve) => {
          relay.onMessage = () => {
            left--;
            if (left === 0) resolve(etcd.close());
          };
        });
        await Promise.allSettled([call(etcd), closed]);
        relay.delayMs.responses = 0;
        assert.deepEqual(
          await root.keys({ prefix: "closed/" }).toArray(),
          [],
          `${name}, message ${messages}`,
        );
      }
    }
  },

  "close waits for a write that is under way": async ({ root, connect, relay }) => {
    const etcd = connect(relay.urls[0]!);
    await etcd.get("late");
    relay.delayMs.requests = 100;
    const put = etcd.put("late", "written");
    const relayed = Promise.withResolvers<void>();
    relay.onMessage = relayed.resolve;
    await relayed.promise;
    await etcd.close();
    assert.equal(await root.get("late"), "written");
    await put;
  },

  "IDs and revisions may be text or numbers, if they are exact": async ({ root }) => {
    const { client } = root;
    for (const [ID, given] of [
      [77n, 77 as never],
      [2n ** 60n + 1n, `${2n ** 60n + 1n}`],
      [255n, "0xff"],
    ] as [bigint, string][]) {
      await client.leaseGrant({ ID: given as never, TTL: 600 });
      await root.put("leased", "", { lease: given });
      assert.equal((await root.entry("leased"))?.leaseId, ID);
      for await (const renewal of client.leaseKeepAlive(given)) {
        assert.equal(renewal.ID, ID);
        break;
      }
      const session = await Session.open(client, { leaseId: given });
      assert.equal(Buffer.from(new Mutex(session, "m").key).toString(), `m/${ID.toString(16)}`);
      session.orphan();
      await client.leaseRevoke(given);
      assert.equal(await root.get("leased"), undefined);
    }
    const { revision } = await root.put("versioned", "old");
    await root.put("versioned", "new");
    for (const given of [`${revision}`, BigInt(revision) as never]) {
      assert.equal(await root.get("versioned", { revision: given }), "old");
      const watch = await root.watch("versioned", { fromRevision: given });
      assert.equal((await watch.next()).value?.value, "old");
      watch.close();
      assert.ok(
        (await root.transaction().if("versioned", "modRevision", ">", given).commit()).succeeded,
      );
    }
  },

  "an ID or a revision that is not exact is a TypeError": async ({ root }) => {
    const { client } = root;
    const calls: readonly ((wrong: never) => unknown)[] = [
      (lease) => root.put("wrong", "", { lease }),
      (lease) => client.put(PutRequest.create({ key: Buffer.from("wrong"), lease })),
      (id) => client.leaseRevoke(id),
      (id) => client.leaseKeepAlive(id),
      (id) => client.memberRemove(id),
      (leaseId) => Session.open(client, { leaseId }),
      (revision) => root.get("wrong", { revision }),
      (revision) => root.keys({ prefix: "wrong" }, { revision }).toArray(),
      (fromRevision) => root.watch("wrong", { fromRevision }),
      (revision) => root.transaction().if("wrong", "modRevision", "=", revision),
    ];
    for (const wrong of [2 ** 60, 1.5, Number.NaN, "", "694d7a1c", true, 2n ** 64n, {}]) {
      for (const call of calls) {
        await assert.rejects(async () => call(wrong as never), TypeError, String(call));
      }
    }
    assert.equal(await root.get("wrong"), undefined);
  },
};

async function check(t: TestContext, binary: ServerBinary, answersEarly: boolean): Promise<void> {
  const servers = TestServers.for(t);
  const server = await servers.start(binary, await servers.memberConfig());
  const nginx = await startNginx(
    servers.folder,
    server.memberConfig.clientPort,
    "grpc_read_timeout 2s;",
  );
  t.after(() => nginx.stop());
  const url = `http://${server.address}`;
  for (const [title, part] of Object.entries(PARTS)) {
    await t.test(title, { timeout: HANG_MS }, async (partContext) => {
      const relay = await Relay.open([url]);
      const clients: Etcd[] = [];
      const connect = (to: string): Etcd => {
        clients.push(new Etcd(to, { timeoutMs: HANG_MS }));
        return clients.at(-1)!;
      };
      partContext.after(async () => {
        await Promise.all(clients.map((client) => client.close()));
        relay.close();
      });
      await part({
        root: connect(url),
        connect,
        relay,
        nginxUrl: `http://127.0.0.1:${nginx.grpcPort}`,
        answersEarly,
      });
    });
  }
}

test("the client's edge cases", { skip, concurrency: true }, async (t) => {
  const servers = [underTest(), release("newest"), release("3.5.16")].map((binary) => ({
    binary,
    answersEarly: false,
  }));
  servers.push({ binary: older(), answersEarly: true });
  await Promise.all(
    servers.map(({ binary, answersEarly }) =>
      t.test(binary.name, (each) => check(each, binary, answersEarly)),
    ),
  );
});
