/** How a member that lags judges a signed token for a password that it does not have yet. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Bearer } from "../../auth/credentials.ts";
import type { Receiver } from "../contract.ts";
import { Access, type AccessDependencies } from "./access.ts";

const OLD_HASH = Uint8Array.of(1);
const NEW_HASH = Uint8Array.of(2);

/** Makes a call with a token for `NEW_HASH`, and then lets the member catch up to `currentHash`. */
async function callWhileLagging(currentHash: Uint8Array): Promise<string> {
  const bearer: Bearer = {
    username: "alice",
    revision: 2,
    isForPassword: (passwordHash) => passwordHash === NEW_HASH,
  };
  const auth = { isEnabled: true, revision: 1, passwordHashOf: (): Uint8Array => OLD_HASH };
  const waitingReads: Receiver<void>[] = [];
  const dependencies = {
    currentTables: { tables: { auth } },
    tokens: { find: () => bearer },
    ownVersion: { answers: {} },
    linearizableReads: { waitWithCallback: (read: Receiver<void>) => waitingReads.push(read) },
    clock: { now: () => 0, wallNow: () => 0, after: () => ({ cancel: () => undefined }) },
  } as unknown as AccessDependencies;
  const access = new Access(dependencies, { timeoutMs: 1_000, clientCertAuth: false });

  const caller = access.callerOf({ token: "signed" });
  auth.revision = 2;
  auth.passwordHashOf = () => currentHash;
  for (const read of waitingReads) read.resolve();
  return (await caller).username;
}

test("a token for a new password is accepted when the member has caught up", async () => {
  assert.equal(await callWhileLagging(NEW_HASH), "alice");
});

test("a token for a password that the cluster does not have is rejected then", async () => {
  await assert.rejects(callWhileLagging(OLD_HASH), { code: "AUTH_OLD_REVISION" });
});
