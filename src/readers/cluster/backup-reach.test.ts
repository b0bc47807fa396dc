/** How the end of a backup is compared with a running cluster of the same ID. */
import assert from "node:assert/strict";
import test from "node:test";
import { type ClusterTip, judgeReach } from "./backup-reach.ts";

const BACKUP = { url: "s3://bucket", clusterId: 1n, index: 10, time: "14:02" };
const CLUSTER: ClusterTip = {
  endpoint: "https://m1",
  isLeader: true,
  clusterId: 1n,
  index: 10,
  members: [],
  backup: undefined,
};

const reporting = (code: string): ClusterTip => ({
  ...CLUSTER,
  index: 12,
  backup: { url: BACKUP.url, problems: [{ task: "log", code, reason: null }] },
});

test("a backup that is ahead of the leader has another history, but a follower may lag", () => {
  assert.equal(judgeReach(BACKUP, { ...CLUSTER, index: 9 }).kind, "foreign");
  assert.equal(judgeReach(BACKUP, { ...CLUSTER, index: 9, isLeader: false }).kind, "unchecked");
});

test("the members' problem distinguishes a backup that lags from one with another history", () => {
  assert.equal(judgeReach(BACKUP, reporting("BACKUP_OTHER_CLUSTER")).kind, "foreign");
  assert.match(
    judgeReach(BACKUP, reporting("BACKUP_FULL")).text,
    /up to 12\. The members report BACKUP_FULL$/,
  );
});
