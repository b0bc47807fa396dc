import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { until } from "../../../base/test-support/until.ts";
import { RevocationsFile } from "./revocations-file.ts";
import { serialOf } from "./revocation-list.ts";
import { Revocations } from "./revocations.ts";
import { TestAuthority } from "../test-support/authority.ts";

test("a revocation outlasts a failed write, a restart with an older list, and damage beside it", async (t) => {
  const authority = TestAuthority.for(t);
  const [dataDir, list] = [join(authority.folder, "data"), join(authority.folder, "list.crl")];
  const record = join(dataDir, "fixtures", "revoked-serials");
  const files = [authority.issue(), authority.issue()];
  const certificates = files.map(
    ({ certificate }) => new X509Certificate(readFileSync(certificate.path)),
  );
  const warned: string[] = [];
  const log = { warn: (message: string) => void warned.push(message) };
  let isFull = true;
  const makeDirectories = async (path: string): Promise<void> => {
    if (isFull) throw new Error("ENOSPC");
    mkdirSync(path, { recursive: true });
  };
  const start = async (): Promise<Revocations> => {
    const knownRevocations = await RevocationsFile.open(dataDir, "revoked-serials", {
      disk: nodePlatform().disk,
      log,
      makeDirectories,
    });
    return new Revocations({ optionalRevocationList: list, knownRevocations }, log);
  };
  const accepted = (lists: Revocations): boolean[] =>
    certificates.map((each) => lists.rejectionReason([each]) === undefined);

  const first = await start();
  authority.revoke(list, [files[0]!], "der");
  assert.deepEqual(accepted(first), [false, true]);
  await until(() => warned.some((message) => message.startsWith("failed to record")));
  isFull = false;
  first.reload();
  await until(() => existsSync(record));

  rmSync(list);
  appendFileSync(record, "?\n");
  const second = await start();
  assert.deepEqual(accepted(second), [false, true]);
  assert.deepEqual(second.report(), { revoked: [], revokedEarlier: [serialOf(certificates[0]!)] });
  assert.match(warned.join("\n"), /damaged lines.*\n.*has lost certificates/);
});
