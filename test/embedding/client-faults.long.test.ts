/**
 * What the client does when something is wrong: the server, the connection, or the program that
 * calls it.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import {
  Client,
  type ClientOptions,
  Mutex,
  PutRequest,
  Session,
  WatchCreateRequest,
} from "../../src/client/exports.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import {
  AuthDefinition,
  AuthRoleAddRequest,
  AuthUserAddRequest,
  AuthUserGrantRoleRequest,
} from "../../src/base/proto/generated/etcdserverpb/auth.ts";
import type { WatchResponse } from "../../src/base/proto/generated/etcdserverpb/watch.ts";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { freePort } from "../support/ports.ts";

const TIMEOUTS = { dialTimeoutMs: 2_000, callTimeoutMs: 5_000 };

test("the client's faults", async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), "walnut-faults-"));
  const { certificate, key: privateKey } = TestAuthority.for(t).issue();
  const secureUrl = `https://127.0.0.1:${await freePort()}`;
  const clientTls = { certFile: certificate.path, keyFile: privateKey.path };
  const auth = { bcryptCost: 4 };
  let walnut = await Walnut.start({
    dataDir,
    auth,
    clientTls,
    listenClientUrls: ["http://127.0.0.1:0", secureUrl],
  });
  const clients: Client[] = [];
  const connect = (options: Partial<ClientOptions> = {}): Client => {
    const client = new Client({ endpoints: [walnut.clientUrls[0]!], ...TIMEOUTS, ...options });
    clients.push(client);
    return client;
  };
  const key = Buffer.from("key");

  try {
    await t.test("close ends sessions, waiting locks and watches", async () => {
      const client = connect();
      const [holder, waiter] = [await Session.open(client), await Session.open(client)];
      await new Mutex(holder, "lock").lock();
      const waiting = assert.rejects(new Mutex(waiter, "lock").lock());
      const answers = client.watch(WatchCreateRequest.create({ key })).answers();
      const watching = answers.next();
      client.close();
      assert.deepEqual(await watching, { done: true, value: undefined });
      await Promise.all([waiting, holder.ended, waiter.ended]);
      assert.deepEqual([holder.isOver, waiter.isOver], [true, true]);
    });

    await t.test("text where bytes are expected is rejected, not stored as zeros", async () => {
      const client = connect();
      const value = "text" as unknown as Uint8Array;
      await assert.rejects(
        client.put(PutRequest.create({ key, value })),
        /expected bytes, found a string \("text"\)/,
      );
    });

    await t.test("a misspelt option is rejected", async () => {
      const misspelt = { callTimeoutMS: 1 } as Partial<ClientOptions>;
      assert.throws(
        () => connect(misspelt),
        /Client: unknown option "callTimeoutMS"; the options are endpoints, /,
      );
      const put = connect().put(PutRequest.create({ key }), { timeout: 1 } as object);
      await assert.rejects(put, /Put: unknown option "timeout"; the options are timeoutMs, signal/);
    });

    await t.test("a server that cannot be reached is reported with the reason", async () => {
      const refused = `http://127.0.0.1:${await freePort()}`;
      const reasons = [
        [refused, /^http:\/\/127\.0\.0\.1:\d+: .*refused/i],
        [
          secureUrl,
          /^https:\/\/127\.0\.0\.1:\d+: .*certificate signed by unknown authority\. Give the authority that has signed the server's certificate$/,
        ],
        ["http://name.invalid:1", /^http:\/\/name\.invalid:1: .*(name\.invalid|unknown host)/],
      ] as const;
      const calls = reasons.map(([endpoint, reason]) => {
        const client = connect({ endpoints: [endpoint], callTimeoutMs: 4_000 });
        return assert.rejects(client.put(PutRequest.create({ key })), (error: Error) => {
          assert.equal(error.message, "context deadline exceeded");
          assert.match((error.cause as Error).message, reason);
          return true;
        });
      });
      await Promise.all(calls);
    });

    await t.test(
      "a watch with a user continues when the server has restarted and forgotten its token",
      async () => {
        const admin = connect();
        const { userAdd, roleAdd, userGrantRole, authEnable } = AuthDefinition.methods;
        await admin.auth(
          userAdd,
          AuthUserAddRequest.fromPartial({ name: "root", password: "secret" }),
        );
        await admin.auth(roleAdd, AuthRoleAddRequest.fromPartial({ name: "root" }));
        await admin.auth(
          userGrantRole,
          AuthUserGrantRoleRequest.fromPartial({ user: "root", role: "root" }),
        );
        await admin.auth(authEnable, {});
        const user = { name: "root", password: "secret" };
        const [watcher, writer] = [connect({ user }), connect({ user })];
        const put = (text: string) =>
          writer.put(PutRequest.create({ key, value: Buffer.from(text) }));
        const { header } = await put("1");
        const watch = watcher.watch(
          WatchCreateRequest.create({ key, startRevision: header!.revision }),
        );
        const answers = watch.answers();
        const nextValue = async (): Promise<string> => {
          const { events, cancelReason } = (await answers.next()).value as WatchResponse;
          return cancelReason || Buffer.from(events[0]!.kv!.value).toString();
        };
        assert.equal(await nextValue(), "1");
        const second = nextValue();
        const listenClientUrls = [walnut.clientUrls[0]!];
        await walnut.stop();
        walnut = await Walnut.start({ dataDir, auth, listenClientUrls });
        await put("2");
        assert.equal(await second, "2");
      },
    );
  } finally {
    for (const client of clients) client.close();
    await walnut.stop();
    rmSync(dataDir, { recursive: true });
  }
});
