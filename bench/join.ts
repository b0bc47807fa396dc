/**
 * A new member joins a large cluster over a slow link, under 1,000 puts a second: `npm run bench -- join [--megabytes 5000] [--transfer-seconds 180]`.
 * It fails unless the learner catches up after a single snapshot, and then has the leader's hash.
 */
import { randomBytes } from "node:crypto";
import { parseArgs } from "node:util";
import { humanBytes } from "../src/base/human-bytes.js";
import { Client, PutRequest } from "../src/client/index.js";
import { SteadyLoad } from "../test/cluster/backup/steady-load.js";
import { walnut } from "../test/support/binaries.js";
import { eventually } from "../test/support/cluster.js";
import { peerUrl, TestServers, type Server } from "../test/support/servers.js";
import { TcpProxy } from "../test/support/tcp-proxy.js";
import { describeMachine, readable } from "./figures.js";
import { memoryOf } from "../test/support/process-stats.js";

const VALUE_BYTES = 20_000;
const PUTS_PER_SECOND = 1_000;
const WITHIN_MS = 3_600_000;

const { values } = parseArgs({
  options: { megabytes: { type: "string", default: "5000" }, "transfer-seconds": { type: "string", default: "180" } },
});
const bytes = Number(values.megabytes) * 1e6;
const flags = [`--quota-backend-bytes=${4 * bytes + 2 ** 30}`];

async function fill(client: Client): Promise<void> {
  const value = randomBytes(VALUE_BYTES);
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < bytes / VALUE_BYTES)
      await client.put(PutRequest.create({ key: Buffer.from(`large/${next++}`), value }));
  };
  await Promise.all(Array.from({ length: 64 }, write));
}

async function untilCaughtUp(learner: Server, leader: Server): Promise<void> {
  await eventually("the learner to catch up", WITHIN_MS, async () => {
    const lag = (await leader.client.status()).index - (await learner.client.status()).appliedIndex;
    return lag < PUTS_PER_SECOND / 10 || `it is ${lag} entries behind`;
  });
}

await TestServers.with(async (testServers) => {
  console.log(describeMachine(testServers.folder));
  const [first, second] = [await testServers.memberConfig("m1"), await testServers.memberConfig("m2")];
  const leader = await testServers.start(walnut(), first, { flags });
  const client = new Client({ endpoints: [leader.address], dialTimeoutMs: 5_000, callTimeoutMs: 60_000 });
  const link = await TcpProxy.listen({ host: "127.0.0.1", port: 0 }, { host: "127.0.0.1", port: second.peerPort });
  try {
    await fill(client);
    const { dbSize } = await client.status(leader.address);
    console.log(`db has ${humanBytes(dbSize)}`);
    link.shape("there", { bytesPerSecond: dbSize / Number(values["transfer-seconds"]) });
    const advertised = { ...second, peerPort: link.port };
    await leader.client.call("MemberAdd", { peerURLs: [peerUrl(advertised)], isLearner: true });
    const load = new SteadyLoad("load/", PUTS_PER_SECOND, () => [client]);
    const began = performance.now();
    const learner = await testServers.start(walnut(), second, {
      flags: [...flags, `--initial-advertise-peer-urls=${peerUrl(advertised)}`],
      founding: { memberConfigs: [first, advertised], state: "existing" },
      readyWithinMs: WITHIN_MS,
    });
    await untilCaughtUp(learner, leader);
    load.stop();
    const snapshots = link.bytes("there") / dbSize;
    console.log(
      `caught up after ${readable((performance.now() - began) / 1000)} s; ${readable(snapshots)} times the size of db was sent; ` +
        `${readable(load.rate)} puts/s, ${load.failures} failed; the leader's peak memory: ${humanBytes(memoryOf(leader.pid).peakBytes)}`,
    );
    if (snapshots > 1.5) throw new Error("the learner needed more than one snapshot");
    const { revision } = load.acknowledged.at(-1)!;
    await eventually(
      "the last put",
      WITHIN_MS,
      async () => (await learner.client.status()).revision >= revision || "not applied",
    );
    const { memberId } = await learner.client.status();
    await leader.client.call("MemberPromote", { ID: memberId }); // a learner refuses HashKV
    await eventually(
      "the promotion",
      WITHIN_MS,
      async () => !(await learner.client.status()).isLearner || "not applied",
    );
    const [ours, theirs] = await Promise.all([leader, learner].map((each) => each.client.hashKV(revision)));
    if (ours!.hash !== theirs!.hash) throw new Error(`the hashes differ: ${ours!.hash} and ${theirs!.hash}`);
    console.log("the hashes are equal");
  } finally {
    client.close();
    await link.close();
  }
});
