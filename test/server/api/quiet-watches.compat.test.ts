/**
 * What autopilot's compaction does to real clients whose watches have missed nothing:
 * docs/decisions/network.md#quiet-watches.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { Etcd3 } from "etcd3";
import { until } from "../../../src/base/test-support/until.ts";
import { Client, WatchCreateRequest } from "../../../src/client/exports.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { freePort } from "../../support/ports.ts";
import { Running } from "../../support/running.ts";
import { TestServers } from "../../support/servers.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { PYTHON, run, skipWithoutPython } from "../../support/tools.ts";

const skip = skipReason() || skipWithoutPython("etcd3", "python3-etcd3");

/** `watch_once` fails at a response without events. */
const WATCH_ONCE = `import etcd3, sys; print(etcd3.client(*sys.argv[1].split(":")).watch_once("quiet").value.decode())`;

test(
  "quiet watches survive a compaction, a kill and a move, and other clients get no empty response",
  { skip },
  async (t) => {
    const { etcdctl } = reference();
    const flagsByMember: Record<string, string[]> = {
      m1: ["--watch-progress-on-compaction"],
      m2: ["--autopilot=space", "--quota-backend-bytes=8388608"],
    };
    const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut(), reference()], {
      placement: ({ name }) => Promise.resolve({ flags: flagsByMember[name] ?? [] }),
    });
    const [killed, piloted, etcd] = [cluster.members[0]!, cluster.members[1]!, cluster.members[2]!];
    const start = (...command: string[]): string[] => {
      const { child, log } = new Running(command);
      t.after(() => child.kill("SIGKILL"));
      return log;
    };
    const go = start(etcdctl, "--endpoints", killed.address, "watch", "quiet");
    const other = { host: "127.0.0.1", port: await freePort() }; // leads to etcd after the kill
    const moved = start(
      etcdctl,
      "--endpoints",
      `${killed.address},${other.host}:${other.port}`,
      "watch",
      "quiet",
    );
    const unasked = start(etcdctl, "--endpoints", piloted.address, "watch", "quiet");
    const python = start(PYTHON, "-c", WATCH_ONCE, piloted.address);
    const node = new Etcd3({ hosts: killed.address });
    const own = new Client({
      endpoints: [`http://${killed.address}`],
      dialTimeoutMs: 30_000,
      callTimeoutMs: 30_000,
    });
    t.after(() => [node, own].forEach((client) => client.close()));
    const seen: string[] = [];
    const watcher = await node.watch().key("quiet").create();
    t.after(() => void watcher.cancel()); // it would reconnect for ever
    watcher.on("put", () => seen.push("node")).on("error", (error) => seen.push(String(error)));
    const watch = own.watch(WatchCreateRequest.create({ key: Buffer.from("quiet") }));
    const first = watch.answers().next();
    for (const [member, count] of [
      [killed, 4],
      [piloted, 2],
    ] as const) {
      const metrics = async (): Promise<string> =>
        (await fetch(`http://${member.address}/metrics`)).text();
      await until(
        async () => (await metrics()).includes(`mvcc_watcher_total ${count}\n`),
        "all clients watch",
      );
    }

    for (let i = 0; i < 20; i++) await piloted.client.put("busy", Buffer.alloc(500_000));
    await until(() => go.some((line) => line.startsWith("progress notify")), "autopilot compacts");
    const hashOnce = async (): Promise<boolean> => {
      const all = await Promise.all(cluster.members.map(({ client }) => client.hashKV()));
      // Autopilot may be compacting again.
      if (
        new Set(all.map(({ revision, compactRevision }) => `${revision} ${compactRevision}`)).size >
        1
      ) {
        return false;
      }
      assert.equal(new Set(all.map(({ hash }) => hash)).size, 1);
      return true;
    };
    await until(hashOnce, "all members have the same revisions");
    await killed.kill();
    const proxy = await TcpProxy.listen(other, {
      ...other,
      port: etcd.server.memberConfig.clientPort,
    });
    t.after(() => proxy.close());
    await cluster.leader();
    await etcd.client.put("quiet", "changed");
    await until(
      () => moved.includes("changed"),
      () => moved.join("\n"),
    );
    await cluster.restart(killed);

    for (const log of [go, python, unasked]) {
      await until(
        () => log.includes("changed"),
        () => log.join("\n"),
      );
    }
    assert.doesNotMatch(unasked.join("\n"), /progress notify/);
    await until(() => seen.length > 0, "etcd3 gets a response");
    assert.deepEqual(seen, ["node"]);
    const answer = await first;
    assert.equal(answer.done !== true && answer.value.events.length, 1);
    watch.close();
    await watcher.cancel();
    const missed = await run(etcdctl, ["--endpoints", killed.address, "watch", "--rev=2", "busy"]);
    assert.match(missed.stderr, /required revision has been compacted/);
  },
);
