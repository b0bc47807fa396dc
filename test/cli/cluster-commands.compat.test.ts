/**
 * The commands for clusters of `walnut` and `etcdctl` print the same and have the same effect on a
 * cluster of three etcd servers: changes of members, leadership transfer, `--cluster`, endpoints
 * that are down.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import test from "node:test";
import { etcd, reference, skipReason } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { CLUSTER_LINES, runOnCluster } from "./cluster-command-lines.ts";
import { runInProcess } from "./command-lines.ts";

test(
  "the commands for clusters print the same as etcdctl's, with the same exit codes",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    // Both clusters use the same ports, one after the other, so that the members have the same IDs.
    const memberConfigs = await testServers.threeMemberConfigs();
    const expected = await runOnCluster(
      testServers,
      reference(),
      memberConfigs,
      (args, { input }) => {
        // Debian's newest etcdctl is built with another table library than etcd's releases.
        const { etcdctl } = args.includes("table") ? etcd("3.5.16") : reference();
        return run(etcdctl, args, {
          env: { ETCDCTL_API: "3" },
          ...(input === undefined ? {} : { input }),
        });
      },
    );
    for (const { dataDir } of memberConfigs) rmSync(dataDir, { recursive: true });
    const found = await runOnCluster(testServers, reference(), memberConfigs, (args, rest) =>
      runInProcess({ ...rest, args }),
    );
    const lines = CLUSTER_LINES;
    const differences = lines.flatMap(({ args }, at) =>
      found[at] === expected[at]
        ? []
        : [`${args.join(" ")}\n--- etcdctl\n${expected[at]!}\n+++ walnut\n${found[at]!}`],
    );
    const succeeded = expected.filter((text) => /^exit 0$/m.test(text)).length;
    t.diagnostic(`${lines.length} commands: ${succeeded} succeeded, the others failed`);
    assert.ok(succeeded > lines.length / 3);
    assert.equal(differences.length, 0, differences.join("\n\n"));
  },
);
