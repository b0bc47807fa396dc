import assert from "node:assert/strict";
import test from "node:test";
import type { Clock } from "../../../base/platform/index.js";
import type { BackupSource, UploadRole, SourceStatus } from "../../service/index.js";
import { LentSource } from "./lent-source.js";

test("a follower's status is held back until its role changes, a second has passed, or the member stops", async () => {
  let looks = 0;
  let roleAt = (_look: number): UploadRole => "none";
  const source = { status: () => Promise.resolve({ role: roleAt(++looks) } as SourceStatus) } as BackupSource;
  const clock = { after: (_ms, run) => (run(), { cancel: () => undefined }) } as Clock;
  const lent = new LentSource(source, clock);
  const next = async () => {
    looks = 0;
    return [(await lent.status()).role, looks];
  };
  assert.deepEqual(await next(), ["none", 1]);
  assert.deepEqual(await next(), ["none", 8]);
  roleAt = (look) => (look < 3 ? "none" : "stand-in");
  assert.deepEqual(await next(), ["stand-in", 3]);
  assert.deepEqual(await next(), ["none", 1]);
  lent.onEnding();
  assert.deepEqual(await next(), ["none", 1]);
});
