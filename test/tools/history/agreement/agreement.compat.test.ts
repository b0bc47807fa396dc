/**
 * `log`, `history`, `undo` and the Timeline say nothing wrong about a member of real etcd that has
 * purged its log and compacted its history, and they know most of what Kubernetes has done.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../../src/base/test-support/until.ts";
import { CHEAP_PASSWORDS } from "../../../support/auth.ts";
import { etcd, skipReason } from "../../../support/binaries.ts";
import { CommandRunner } from "../../../support/command-runner.ts";
import { directoryCount } from "../../../support/log-roles.ts";
import { chooseSeed } from "../../../support/random.ts";
import { TestServers } from "../../../support/servers.ts";
import { ageMember, asUnrecorded, segmentsOf, SHAPES } from "./aged-member.ts";
import { checkTools } from "./statements.ts";

const FLAGS = ["--heartbeat-interval=10", "--election-timeout=100", ...CHEAP_PASSWORDS];

/**
 * Nothing may be wrong on any seed, but the known share is measured on this one. In so short a log,
 * it depends on where the failed transactions fall, since they end the runs of hints.
 */
const MEASURED_SEED = 1;

/** The statements of all tools about the writes of Kubernetes, on that seed. */
const kubernetes = { right: 0, total: 0 };

const firstSeed = chooseSeed(process.env["WALNUT_SEED"]);
const chosenSeeds = Array.from({ length: directoryCount(1) }, (_, offset) => firstSeed + offset);
for (const seed of new Set([...chosenSeeds, MEASURED_SEED])) {
  for (const shape of chosenSeeds.includes(seed) ? SHAPES : (["kubernetes"] as const)) {
    const title = `the tools agree with etcd on ${shape} writes, WALNUT_SEED=${seed}`;
    test(title, { skip: skipReason() }, async (t) => {
      const servers = TestServers.for(t);
      const runner = new CommandRunner(servers.folder);
      t.after(() => runner.close());
      const config = await servers.memberConfig();
      const { dataDir } = config;

      const young = await servers.start(etcd("newest"), config, {
        snapshotCount: 20,
        flags: FLAGS,
      });
      const url = `http://${young.address}`;
      const run = await ageMember({ url, dataDir, fillerBytes: 1_400_000 }, shape, seed);
      await young.stop();

      const aged = await servers.start(etcd("newest"), config, {
        flags: [...FLAGS, "--max-wals=1"],
      });
      await until(() => segmentsOf(dataDir).length === 1, "the purge");
      await aged.stop();

      const truths = run.truths.map(asUnrecorded);
      await checkTools(
        t,
        "on etcd's log",
        { ...run, truths, runner, source: [dataDir] },
        (tally) => {
          tally.assertNothingWrong();
          if (shape !== "kubernetes" || seed !== MEASURED_SEED) return;
          kubernetes.right += tally.outcomeCounts.right;
          kubernetes.total += tally.outcomeCounts.total;
        },
      );
    });
  }
}

test("four fifths of what Kubernetes did on etcd are known", { skip: skipReason() }, () => {
  const { right, total } = kubernetes;
  assert.ok(right / total >= 0.8, `${right} of ${total} statements are known`);
});
