/**
 * Where `walnut/etcd3` does something else than npm `etcd3` on purpose: the table in
 * docs/develop/etcd3.md. Each row runs with both, so that the page is right about both.
 */
import assert from "node:assert/strict";
import test from "node:test";
import * as npm from "etcd3";
import { until } from "../../src/base/test-support/until.ts";
import * as adapter from "../../src/client/etcd3/exports.ts";
import { skipReason, underTest } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { event, type Library } from "./etcd3-programs.ts";

interface Setting {
  readonly lib: Library;
  readonly client: npm.Etcd3;
  /** A client whose connections go through a wire. */
  readonly connectThroughWire: () => Promise<{
    readonly client: npm.Etcd3;
    readonly wire: TcpProxy;
  }>;
}

interface Difference {
  readonly title: string;
  readonly run: (setting: Setting) => Promise<unknown>;
  readonly etcd3: unknown;
  readonly adapter: unknown;
}

const className = (error: unknown): string => (error as Error).constructor.name;

const settled = (call: Promise<unknown>, ms: number): Promise<unknown> =>
  Promise.race([
    call.then(() => "settled"),
    new Promise((resolve) => setTimeout(resolve, ms, "pending")),
  ]);

const DIFFERENCES: readonly Difference[] = [
  {
    title: "a write whose answer was lost is not repeated",
    run: async ({ client, connectThroughWire }) => {
      const { client: cut, wire } = await connectThroughWire();
      await cut.get("x");
      wire.shape("back", { held: true });
      const put = cut.put("lost").value("1").exec();
      put.catch(() => undefined);
      await until(() => client.get("lost").exists());
      wire.cut();
      wire.shape("back", {});
      wire.restore();
      const outcome = await put.then(() => "success", className);
      return [outcome, (await client.get("lost").exec()).kvs[0]!.version];
    },
    etcd3: ["success", "2"],
    adapter: ["GRPCUnavailableError", "1"],
  },
  {
    title: "a software transaction writes a key that is newer than those that it reads",
    run: async ({ client }) => {
      await client.put("read").value("1");
      await client.put("written").value("1");
      const change = client.stm().transact(async (tx) => {
        await tx.get("read");
        await tx.put("written").value("2");
      });
      return change.then(() => "success", className);
    },
    etcd3: "STMConflictError",
    adapter: "success",
  },
  {
    title: "several permissions can be revoked at once",
    run: async ({ client }) => {
      const role = await client.role("some").create();
      const permissions: npm.IPermissionRequest[] = [{ permission: "Read", key: "a" }];
      await role.grant(permissions);
      await role.revoke(permissions);
      const left = await role.permissions();
      await role.delete();
      return left.length;
    },
    etcd3: 1,
    adapter: 0,
  },
  {
    title: "maintenance.hashKV works",
    run: ({ client }) =>
      client.maintenance.hashKV({ revision: 0 }).then(() => "success", className),
    etcd3: "TypeError",
    adapter: "success",
  },
  {
    title: "a watch for puts and deletes receives both",
    run: async ({ client }) => {
      const watcher = await client.watch().prefix("both/").only("put", "delete").create();
      const events: string[] = [];
      watcher.on(
        "data",
        (response) => void events.push(...response.events.map(({ type }) => type)),
      );
      const marker = await client.watch().key("marker").create();
      const end = event(marker, "put");
      await client.put("both/a").value("1");
      await client.delete().key("both/a");
      await client.put("marker").value("1");
      await end;
      await marker.cancel();
      await watcher.cancel();
      return events;
    },
    etcd3: [],
    adapter: ["Put", "Delete"],
  },
  {
    title: "failed calls do not block others",
    run: async ({ client }) => {
      const late = (): Promise<unknown> =>
        client
          .get("a")
          .options({ deadline: Date.now() - 1 })
          .exec();
      for (let i = 0; i < 4; i++) await late().catch(() => undefined);
      return client
        .get("a")
        .exec()
        .then(() => "success", className);
    },
    etcd3: "BrokenCircuitError",
    adapter: "success",
  },
  {
    title: "wait() resolves when the campaign has won before",
    run: async ({ client }) => {
      const campaign = client.election("early").campaign("me");
      await event(campaign, "elected");
      const outcome = await settled(campaign.wait(), 50);
      await campaign.resign();
      return outcome;
    },
    etcd3: "pending",
    adapter: "settled",
  },
  {
    title: "a lock that fails to be taken twice can still be released",
    run: async ({ client }) => {
      const lock = await client.lock("twice").ttl(2).acquire();
      await lock.acquire().catch(() => undefined);
      await lock.release();
      return client.get("twice").exists();
    },
    etcd3: true,
    adapter: false,
  },
  {
    title: "lastRevision() is the last revision that was delivered, as a number",
    run: async ({ client }) => {
      const watcher = await client.watch().key("last").create();
      const seen = event(watcher, "data");
      const { header } = await client.put("last").value("1");
      await seen;
      await until(() => Number(watcher.lastRevision()) >= Number(header.revision));
      const last = watcher.lastRevision();
      await watcher.cancel();
      return [typeof last, Number(last) - Number(header.revision)];
    },
    etcd3: ["string", 1],
    adapter: ["number", 0],
  },
  {
    title: "text in a raw request is stored as text",
    run: async ({ client }) => {
      await client.kv.put({ key: Buffer.from("raw"), value: "text" as unknown as Buffer });
      return client.get("raw").string("latin1");
    },
    etcd3: "µìm",
    adapter: "text",
  },
  {
    title: "a value that cannot be converted is rejected",
    run: ({ client }) => {
      const put = client.put("leased").value("1").lease("none");
      return put.then(() => "success", className);
    },
    etcd3: "success",
    adapter: "TypeError",
  },
  {
    title: "a single key is a range of one key",
    run: ({ lib }) =>
      Promise.resolve([new lib.Range("a").includes("b"), lib.Range.prefix("").includes("b")]),
    etcd3: [true, false],
    adapter: [false, true],
  },
];

test(
  "the adapter differs from etcd3 where the manual says so",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const { address } = await testServers.start(underTest(), memberConfig);
    const libraries = { etcd3: npm, adapter: adapter as unknown as Library } as const;
    for (const difference of DIFFERENCES) {
      await t.test(difference.title, async () => {
        for (const [name, lib] of Object.entries(libraries) as ["etcd3" | "adapter", Library][]) {
          const client = new lib.Etcd3({ hosts: address });
          const closers: (() => unknown)[] = [() => client.close()];
          const connectThroughWire: Setting["connectThroughWire"] = async () => {
            const at = { host: "127.0.0.1", port: 0 };
            const wire = await TcpProxy.listen(at, {
              host: "127.0.0.1",
              port: memberConfig.clientPort,
            });
            const cut = new lib.Etcd3({ hosts: `127.0.0.1:${wire.port}` });
            closers.push(
              () => cut.close(),
              () => wire.close(),
            );
            return { client: cut, wire };
          };
          try {
            await client.delete().all();
            assert.deepEqual(
              await difference.run({ lib, client, connectThroughWire }),
              difference[name],
              name,
            );
          } finally {
            for (const close of closers) await close();
          }
        }
      });
    }
  },
);
