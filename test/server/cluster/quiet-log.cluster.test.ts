/** A healthy cluster logs no warning; a bad certificate is still one. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import test from "node:test";
import * as tls from "node:tls";
import { Walnut } from "../../../src/embedding/exports.ts";
import { type Log, silentLog } from "../../../src/base/platform/exports.ts";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import { underTest } from "../../support/binaries.ts";
import { Cluster, type ClusterMember, eventually } from "../../support/cluster.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";

/** These warn, rightly, that the host of the test is busy. */
const OF_A_BUSY_HOST = /took too long|slow|request stats|prober detected|"cause":"cpu-busy"/;

function warningsOf({ server }: ClusterMember): string[] {
  return server.log.filter(
    (line) => !line.startsWith('{"level":"info"') && !OF_A_BUSY_HOST.test(line),
  );
}

test("members that start, stop and restart log no warning, except that another one is gone", async (t) => {
  const flags = ["--feature-gates=InitialCorruptCheck=true"];
  const cluster = await Cluster.start(TestServers.for(t), [underTest(), underTest(), underTest()], {
    flags,
  });
  assert.deepEqual(cluster.members.flatMap(warningsOf), []);

  const leader = await cluster.leader();
  const others = cluster.others(leader);
  await leader.stop();
  assert.deepEqual(warningsOf(leader), []);
  await cluster.restart(leader);
  assert.deepEqual(warningsOf(leader), []);
  const unexpected = others
    .flatMap(warningsOf)
    .filter((line) => !line.includes("peer became inactive"));
  assert.deepEqual(unexpected, []);
});

/** Sends a ClientHello, and disconnects when the server answers. */
async function cancelDial(port: number): Promise<void> {
  const socket = connect(port, "127.0.0.1");
  const sendsOnly = new Duplex({
    read: () => undefined,
    write: (bytes: Buffer, _, done) => void socket.write(bytes, done),
  });
  const secure = tls.connect({ socket: sendsOnly }).on("error", () => undefined);
  await once(socket, "data");
  socket.destroy();
  secure.destroy();
}

test("a canceled dial is no warning on either port; a missing certificate is", async (t) => {
  const peerUrl = `https://127.0.0.1:${await freePort()}`;
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue();
  const files = {
    certFile: certificate.path,
    keyFile: key.path,
    trustedCaFile: authority.trustedAuthority.path,
  };
  const rejections: string[] = [];
  const record = (level: string) => (message: string) => {
    if (message.startsWith("rejected connection")) rejections.push(level);
  };
  const log: Log = { ...silentLog, debug: record("debug"), warn: record("warn"), with: () => log };
  const walnut = await Walnut.start({
    dataDir: join(authority.folder, "data"),
    listenClientUrls: ["https://127.0.0.1:0"],
    listenPeerUrls: [peerUrl],
    clientTls: files,
    peerTls: files,
    log: { custom: log },
  });
  t.after(() => walnut.stop());
  const nextRejection = async (): Promise<string> => {
    await eventually("a rejected connection", 60_000, () =>
      Promise.resolve(rejections.length > 0 || "none"),
    );
    return rejections.shift()!;
  };
  for (const url of [walnut.clientUrls[0]!, peerUrl]) {
    const port = Number(new URL(url).port);
    await cancelDial(port);
    assert.equal(await nextRejection(), "debug", url);
    const anonymous = tls
      .connect({ port, host: "127.0.0.1", rejectUnauthorized: false })
      .on("error", () => undefined);
    assert.equal(await nextRejection(), "warn", url);
    anonymous.destroy();
  }
});
