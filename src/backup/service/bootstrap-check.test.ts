import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { machineOf } from "../../server/member/test-support/fixture.ts";
import type { BackupFinding } from "./contract.ts";
import { BackupError } from "./errors.ts";
import { checkNoBackup, type BootstrapCheckDependencies } from "./bootstrap-check.ts";

type Reply = BackupFinding | BackupError | "hangs";

const END = { timelineId: "t", sequence: 1 };
const BACKUP: Reply = { kind: "backup", end: END, clusterId: "c1", index: 9, at: 0, voters: [] };
const EMPTY: Reply = { kind: "empty" };
const DOWN = new BackupError("BACKUP_UNREACHABLE", "no connection");

/**
 * What has become of the start after two minutes. @param replies of the store, which repeats the
 * last one
 */
async function outcomeOf(
  replies: Reply[],
  more: Partial<BootstrapCheckDependencies> = {},
): Promise<string> {
  const { clock, log } = machineOf(new SimDisk());
  const find = async (): Promise<BackupFinding> => {
    const reply = replies.length > 1 ? replies.shift()! : replies[0]!;
    if (reply instanceof BackupError) throw reply;
    return reply === "hangs" ? new Promise(() => undefined) : reply;
  };
  let outcome = "waits";
  checkNoBackup({
    clock,
    log,
    backup: { url: "s3://b/p", find },
    othersRun: async () => false,
    ...more,
  }).then(
    () => {
      outcome = "founds";
    },
    (error: Error) => {
      outcome = error.message;
    },
  );
  for (let second = 0; second < 120; second++) await clock.run(1000);
  return outcome;
}

test("a cluster is bootstrapped when the store has no backup, also if the store starts late", async () => {
  assert.equal(await outcomeOf([EMPTY]), "founds");
  assert.equal(await outcomeOf([DOWN, DOWN, EMPTY]), "founds");
});

test("beside a backup, the start ends with the command that restores it", async () => {
  assert.match(
    await outcomeOf([DOWN, BACKUP]),
    /^DATA_DIR_EMPTY: .*`walnut snapshot restore s3:\/\/b\/p`/,
  );
});

test("a store that fails or hangs is not taken for an empty one", async () => {
  assert.match(
    await outcomeOf([DOWN]),
    /^DATA_DIR_EMPTY: .*no connection.*start once without --backup-url/,
  );
  assert.match(
    await outcomeOf([new BackupError("BACKUP_DENIED", "wrong key"), EMPTY]),
    /^DATA_DIR_EMPTY: .*wrong key/,
  );
  assert.equal(await outcomeOf(["hangs"]), "waits");
});

test("a late member of a new cluster starts, although the others have begun the backup", async () => {
  assert.equal(await outcomeOf([BACKUP], { othersRun: async () => true }), "founds");
  assert.equal(await outcomeOf(["hangs"], { othersRun: async () => true }), "founds");
});

test("a stop does not wait for a store that hangs", async () => {
  assert.equal(
    await outcomeOf(["hangs"], { signal: AbortSignal.abort(new Error("stopped")) }),
    "stopped",
  );
});
