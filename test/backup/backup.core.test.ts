/** A small part of `npm run campaign -- backup`, without its limits on times. */
import test from "node:test";
import { chooseSeed } from "../support/random.ts";
import { skipWithoutSeaweedfs } from "../support/seaweedfs.ts";
import type { Scenario } from "../campaigns/cluster/backup/scenario.ts";
import { Site } from "../campaigns/cluster/backup/site.ts";
import { totalLoss } from "../campaigns/cluster/backup/total-loss.ts";
import { twoClusters } from "../campaigns/cluster/backup/two-clusters.ts";

// Both mostly wait.
test("clusters with a backup in S3", { concurrency: true, skip: skipWithoutSeaweedfs() }, (t) =>
  Site.with(async (site) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    t.diagnostic(`seed ${seed}`);
    const options = {
      rounds: 1,
      perSecond: 50,
      seconds: 0,
      checksTimes: false,
      electionMs: 500,
      seed,
    };
    const check = (title: string, scenario: Scenario): Promise<void> =>
      t.test(title, (own) => scenario(site, { ...options, print: (text) => own.diagnostic(text) }));
    await Promise.all([
      check(
        "three members that lose all disks come back with their keys, leases and users",
        totalLoss,
      ),
      check(
        "a second cluster on one URL is rejected, and the first one's backup is intact",
        twoClusters,
      ),
    ]);
  }),
);
