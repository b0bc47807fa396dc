import assert from "node:assert/strict";
import test from "node:test";
import { InvariantError } from "../../base/errors.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { MemberError } from "../../server/member/errors.ts";
import { EXIT_BUG, exitCodeOfFailure } from "./exit-codes.ts";

test("a member that was removed from its cluster exits with 0, as in etcd", () => {
  assert.equal(exitCodeOfFailure(new MemberError("MEMBER_REMOVED", "removed")), 0);
});

test("a disk error and a bug have their own exit codes", () => {
  const disk = new DiskError("DISK_FULL", "wal", "no space");
  assert.equal(exitCodeOfFailure(new MemberError("DB_MISSING", "gone", { cause: disk })), 74);
  assert.equal(exitCodeOfFailure(new InvariantError("a bug")), EXIT_BUG);
});
