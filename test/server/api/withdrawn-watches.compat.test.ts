/** What etcd's Go client, as `etcdctl watch`, sees when access is withdrawn while it watches. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import test, { type TestContext } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { AuthAdmin, CHEAP_PASSWORDS } from "../../support/auth.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { askGateway } from "../../support/gateway.ts";
import { freePort } from "../../support/ports.ts";
import { Running } from "../../support/running.ts";
import { TestServers } from "../../support/servers.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";

const WITHDRAWALS = 50;
const CANCELED = /watch was canceled \(.*compacted\)/g;
const options = { skip: skipReason() };

/** Starts a member whose role `app` may read `steady`, behind a link that delays its responses. */
async function startMember(t: TestContext) {
  const servers = TestServers.for(t);
  const member = await servers.start(walnut(), await servers.memberConfig(), {
    flags: CHEAP_PASSWORDS,
  });
  const admin = new AuthAdmin(member.client);
  await admin.addRole("app", "read", "steady");
  await admin.addUser("app", "app", ["app"]);
  await admin.enable("root");

  const host = "127.0.0.1";
  const link = await TcpProxy.listen(
    { host, port: 0 },
    { host, port: member.memberConfig.clientPort },
  );
  t.after(() => link.close());
  link.shape("back", { delayMs: 5 });

  const put = async (key: string, value: string): Promise<void> => {
    const body = JSON.stringify({ key: btoa(key), value: btoa(value) });
    const headers = { authorization: admin.token! };
    const { status } = await askGateway(member.address, { path: "/v3/kv/put", body, headers });
    assert.equal(status, 200);
  };
  const untilWatchers = (count: number): Promise<boolean> =>
    until(async () => {
      const { body } = await askGateway(member.address, { path: "/metrics", method: "GET" });
      return body.includes(`\netcd_debugging_mvcc_watcher_total ${count}\n`);
    }, `${count} watchers`);
  return {
    admin,
    link,
    address: `${host}:${link.port}`,
    folder: servers.folder,
    put,
    untilWatchers,
  };
}

/** Starts an interactive `etcdctl watch`, whose watches share one stream. */
function startWatching(t: TestContext, address: string, user: string) {
  const flags = [`--endpoints=${address}`, `--user=${user}:${user}`, "--dial-timeout=60s"];
  const child = spawn(reference().etcdctl, ["watch", "--interactive", ...flags]);
  t.after(() => child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
  }
  const matches = (pattern: RegExp): string[] => output.match(pattern) ?? [];
  return {
    matches,
    type: (line: string): void => void child.stdin.write(`${line}\n`),
    stop: (): void => void child.kill("SIGKILL"),
    untilPrinted: (pattern: RegExp, count: number): Promise<boolean> =>
      until(
        () => matches(pattern).length >= count,
        () => `${count} of ${String(pattern)} in:\n${output}`,
      ),
  };
}

test(
  "each denied watch ends with an error, and the other one of its stream gets every event",
  options,
  async (t) => {
    const { admin, link, address, put, untilWatchers } = await startMember(t);
    const client = startWatching(t, address, "app");
    client.type("watch steady");

    for (let round = 1; round <= WITHDRAWALS; round++) {
      await admin.grant("app", "read", "lost");
      client.type("watch lost");
      await untilWatchers(2);
      await put("lost", "permitted");
      await client.untilPrinted(/permitted/g, round);

      // The client gets the cancellation together with a progress notification for all its watches.
      link.shape("back", { held: true });
      await admin.call("RoleRevokePermission", { role: "app", key: Buffer.from("lost") });
      await untilWatchers(1);
      client.type("progress");
      await put("lost", "secret");
      await put("steady", `event-${round}`);
      link.shape("back", { delayMs: 5 });

      await client.untilPrinted(CANCELED, round);
      await client.untilPrinted(/event-\d+/g, round);
    }
    assert.equal(client.matches(/event-\d+/g).length, WITHDRAWALS);
    assert.deepEqual(client.matches(/secret|panic/g), []);
  },
);

test(
  "behind etcd grpc-proxy, a shared watch ends with an error for all, and can be repeated",
  options,
  async (t) => {
    const { admin, address, folder, put, untilWatchers } = await startMember(t);
    const proxyAddress = `127.0.0.1:${await freePort()}`;
    const flags = [
      `--endpoints=${address}`,
      `--listen-addr=${proxyAddress}`,
      `--advertise-client-url=${proxyAddress}`,
      `--data-dir=${folder}/proxy`,
    ];
    const proxy = new Running([reference().command[0]!, "grpc-proxy", "start", ...flags]);
    t.after(() => proxy.child.kill("SIGKILL"));
    const other = startWatching(t, proxyAddress, "app");

    const withdrawals = {
      renewed: () => admin.call("UserChangePassword", { name: "renewed", password: "new" }),
      revoked: () => admin.call("UserRevokeRole", { user: "revoked", role: "app" }),
      deleted: () => admin.call("UserDelete", { name: "deleted" }),
    };
    let round = 0;
    for (const [user, withdraw] of Object.entries(withdrawals)) {
      round++;
      await admin.addUser(user, user, ["app"]);
      const first = startWatching(t, proxyAddress, user);
      first.type("watch steady");
      await untilWatchers(1);

      // The proxy merges two watches when both have received an event.
      other.type("watch steady");
      await until(async () => {
        await put("steady", user);
        return other.matches(new RegExp(user, "g")).length > 0;
      });
      await untilWatchers(1);

      await withdraw();
      await first.untilPrinted(CANCELED, 1);
      await other.untilPrinted(CANCELED, round);
      first.stop();
      await untilWatchers(0);
    }

    other.type("watch steady");
    await untilWatchers(1);
    await put("steady", "afterwards");
    await other.untilPrinted(/afterwards/g, 1);
  },
);
