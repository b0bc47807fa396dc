/**
 * What `--force-new-cluster` makes of a learner and of a removed member is a cluster that real etcd
 * can take over and join.
 */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import test from "node:test";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import {
  peerUrl,
  runToEnd,
  TestServers,
  type MemberConfig,
  type Server,
} from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

const FLAGS = [
  "--strict-reconfig-check=false",
  "--heartbeat-interval=50",
  "--election-timeout=500",
];
const FORCED = [...FLAGS, "--force-new-cluster"];
const env = { WALNUT_EMULATE: "" };

async function etcdctl({ address }: Server, ...words: string[]): Promise<string> {
  const flags = [`--endpoints=${address}`, "--command-timeout=60s"];
  const { code, stdout, stderr } = await run(etcd("newest").etcdctl, [...flags, ...words]);
  assert.equal(code, 0, stderr);
  return stdout;
}

test(
  "etcd joins and opens the cluster that was forced from a learner",
  { skip: skipReason() },
  async (t) => {
    const servers = TestServers.for(t);
    const real = etcd("newest");
    const join = async (leader: Server, name: string): Promise<Server> => {
      const config = await servers.memberConfig(name);
      await etcdctl(leader, "member", "add", name, "--learner", `--peer-urls=${peerUrl(config)}`);
      const founding = { memberConfigs: [leader.memberConfig, config], state: "existing" } as const;
      return servers.start(real, config, { founding, flags: FLAGS });
    };
    const voter = await servers.start(real, await servers.memberConfig("voter"), { flags: FLAGS });
    await etcdctl(voter, "put", "kept", "1");
    const learner = await join(voter, "learner");
    const { memberId } = await learner.client.status();
    await learner.stop();
    const copy = async (): Promise<MemberConfig> => {
      const { dataDir } = await servers.memberConfig();
      cpSync(learner.memberConfig.dataDir, dataDir, { recursive: true });
      return { ...learner.memberConfig, dataDir };
    };
    const assertAlone = async (server: Server): Promise<void> => {
      const listed = await etcdctl(server, "member", "list");
      assert.match(
        listed,
        new RegExp(
          `^${memberId.toString(16)}, started, learner, ${peerUrl(server.memberConfig)}, .*, false\\n$`,
        ),
      );
      assert.equal(await etcdctl(server, "get", "kept"), "kept\n1\n");
    };
    const rescue = async (config: MemberConfig): Promise<void> => {
      const forced = await servers.start(walnut(), config, { flags: FORCED, env });
      await assertAlone(forced);
      const joined = await join(forced, "new");
      assert.equal(await etcdctl(joined, "get", "kept", "--consistency=s"), "kept\n1\n");
      const { memberId: id } = await joined.client.status();
      await joined.stop();
      await etcdctl(forced, "member", "remove", id.toString(16));
      await forced.stop();
      const again = await servers.start(real, config, { flags: FLAGS });
      await assertAlone(again);
      await again.stop();
    };
    const [plain, spoilt, removed] = [await copy(), await copy(), await copy()];

    await t.test("that was removed from a cluster that still runs", async () => {
      const running = await servers.start(real, removed, { flags: FLAGS });
      await etcdctl(voter, "member", "remove", memberId.toString(16));
      await running.exited;
      await rescue(removed);
    });
    await voter.stop();
    await t.test("as it is", () => rescue(plain));
    await t.test("on which etcd has tried it", async () => {
      const { log } = await runToEnd(real, spoilt, { flags: FORCED });
      assert.match(log.join("\n"), /removed all voters/);
      await rescue(spoilt);
    });
  },
);
