import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Member } from "../../server/member/member.ts";
import { KnownDamage } from "../../storage/bolt/known-damage.ts";
import type { Run } from "../run.ts";
import { FilePass } from "./file-pass.ts";

/** A pass over files whose state the test sets. The time stands still, so no pass becomes due. */
async function passAfterStart() {
  const damage = new KnownDamage();
  const disk = { finding: undefined as string | undefined, checkCount: 0 };
  const files = {
    get databaseDamage() {
      return damage.current;
    },
    checkDatabase: () => {
      disk.checkCount++;
      return Promise.resolve(disk.finding);
    },
    checkLog: () => Promise.resolve(undefined),
  };
  const context = { platform: { clock: { now: () => 0 } }, timing: { checkMs: 1, calmCheckMs: 1 } };
  const pass = new FilePass({ context } as Run, { files } as unknown as Member);
  const round = async (): Promise<void> => {
    pass.onRound();
    await setImmediate();
  };
  await round();
  return { pass, round, damage, disk };
}

test("damage that a read has met begins a pass at once", async () => {
  const { pass, round, damage, disk } = await passAfterStart();
  disk.finding = "page 7";
  damage.suspect({ code: "BOLT_CHECKSUM", detail: "page 7" });
  await round();
  assert.equal(pass.findings.db, "page 7");
});

test("damage that the pass does not find again is no finding, and costs only one pass", async () => {
  const { pass, round, damage, disk } = await passAfterStart();
  damage.suspect({ code: "BOLT_CHECKSUM", detail: "page 7" });
  await round();
  await round();
  assert.deepEqual([pass.isDamaged, disk.checkCount], [false, 2]);
});

test("a wrong page checksum is a finding once it is confirmed", async () => {
  const { pass, round, damage } = await passAfterStart();
  const finding = { code: "BOLT_PAGE_SUM", detail: "a lost write" } as const;
  damage.suspect(finding);
  await round();
  assert.equal(pass.isDamaged, false);
  damage.confirm(finding);
  assert.equal(pass.findings.db, "a lost write");
});
