/**
 * Which locks and elections exclude each other, as docs/develop/client.md#locks-and-elections says:
 * those of npm `etcd3` and `walnut/etcd3` on one side, the queues of the Lock and Election
 * services, `walnut lock` and `walnut/client` on the other.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import test from "node:test";
import { promisify } from "node:util";
import * as npm from "etcd3";
import { until } from "../../src/base/test-support/until.ts";
import { Etcd } from "../../src/client/exports.ts";
import * as adapter from "../../src/client/etcd3/exports.ts";
import { skipReason, underTest, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import type { Library } from "./etcd3-programs.ts";

const LIBRARIES: Readonly<Record<string, Library>> = {
  etcd3: npm,
  "walnut/etcd3": adapter as unknown as Library,
};

const base64 = (text: string): string => Buffer.from(text).toString("base64");

test("the locks and elections of etcd3 beside those of etcd", { skip: skipReason() }, async (t) => {
  const testServers = TestServers.for(t);
  const url = `http://${(await testServers.start(underTest(), await testServers.memberConfig())).address}`;
  const etcd = await Etcd.connect(url);
  const clients = Object.entries(LIBRARIES).map(
    ([name, lib]) => [name, new lib.Etcd3({ hosts: url })] as const,
  );

  /** Calls the Lock or the Election service. */
  const call = async (path: string, request: object): Promise<Record<string, unknown>> => {
    const response = await fetch(`${url}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(request),
    });
    assert.equal(response.status, 200);
    return (await response.json()) as Record<string, unknown>;
  };
  const elected = (campaign: npm.Campaign): Promise<void> =>
    new Promise((resolve) => campaign.on("elected", resolve));

  try {
    for (const [library, client] of clients) {
      const other = clients.find(([name]) => name !== library)![1];
      const keys = (prefix: string): Promise<string[]> => client.getAll().prefix(prefix).keys();

      await t.test(
        `${library}: a lock is the key NAME, and excludes only locks of this kind`,
        async () => {
          const lock = await client.lock("deploy").acquire();
          assert.deepEqual(await keys("deploy"), ["deploy"]);
          const refusal = await other
            .lock("deploy")
            .acquire()
            .catch((error: unknown) => error);
          assert.equal((refusal as Error).constructor.name, "EtcdLockFailedError");

          const [program, ...words] = walnut().command;
          const command = [...words, "--endpoints", url, "lock", "deploy", "echo", "held"];
          assert.equal((await promisify(execFile)(program!, command)).stdout, "held\n");
          const queued = await etcd.tryLock("deploy");
          assert.ok(queued !== undefined);
          await queued.release();
          const { key } = await call("lock/lock", { name: base64("deploy") });
          assert.match((await keys("deploy")).join(" "), /^deploy deploy\/[0-9a-f]+$/);

          await lock.release();
          assert.equal(
            await etcd.tryLock("deploy"),
            undefined,
            "the caller of the service holds the queue's lock",
          );
          assert.equal(await client.lock("deploy").do(() => "held"), "held");
          await call("lock/unlock", { key });
        },
      );

      await t.test(
        `${library}: an election NAME has a leader of its own beside etcd's election NAME`,
        async () => {
          const campaign = client.election("chief").campaign(library);
          await elected(campaign);
          assert.match((await keys("election/")).join(" "), /^election\/chief\/\d+$/);
          const { leader } = await call("election/campaign", {
            name: base64("chief"),
            value: base64("service"),
          });
          assert.equal(await etcd.leader("chief"), "service");
          assert.equal(await other.election("chief").leader(), library);
          await call("election/resign", { leader });
          await campaign.resign();
        },
      );

      await t.test(`${library}: an election NAME is etcd's election election/NAME`, async () => {
        const order: string[] = [];
        const candidates = (count: number): Promise<boolean> =>
          until(async () => (await keys("election/chief/")).length === count);
        const first = client.election("chief").campaign("first");
        await elected(first);
        const second = call("election/campaign", {
          name: base64("election/chief"),
          value: base64("second"),
        });
        void second.then(() => order.push("second leads"));
        await candidates(2);
        const third = client.election("chief").campaign("third");
        const thirdLeads = elected(third).then(() => order.push("third leads"));
        await candidates(3);
        assert.equal(await etcd.leader("election/chief"), "first");

        order.push("first resigns");
        await first.resign();
        const { leader } = await second;
        assert.equal(await other.election("chief").leader(), "second");
        order.push("second resigns");
        await call("election/resign", { leader });
        await thirdLeads;
        await third.resign();
        assert.deepEqual(order, ["first resigns", "second leads", "second resigns", "third leads"]);
      });
    }
  } finally {
    for (const [, client] of clients) client.close();
    await etcd.close();
  }
});
