import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { silentLog } from "../../base/platform/log.ts";
import { until } from "../../base/test-support/until.ts";
import { ReloadingFiles } from "./reloading-files.ts";
import { Revocations } from "./revocation/revocations.ts";

test("changes on a network file system are noticed without a call that blocks, and a list that hangs rejects all", async (t) => {
  const folder = fs.mkdtempSync(join(tmpdir(), "walnut-network-"));
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
    fs.rmSync(folder, { recursive: true });
  });
  const [path, optionalRevocationList] = [join(folder, "cert.pem"), join(folder, "crl.pem")];
  fs.writeFileSync(path, "old");
  t.mock.method(fs, "statfsSync", () => ({ type: 0x6969n }));
  const files = new ReloadingFiles([{ path }]);
  const revocations = new Revocations({ optionalRevocationList }, silentLog);
  const blocking = (["statSync", "lstatSync", "openSync"] as const).map(
    (name) => t.mock.method(fs, name).mock,
  );
  syncBuiltinESMExports();
  assert.equal(files.current().join(), "old");
  assert.equal(revocations.reload(), undefined);
  fs.writeFileSync(path, "new");
  fs.writeFileSync(optionalRevocationList, "not a list");
  await until(
    () => files.current().join() === "new" && revocations.reload() !== undefined,
    "both changes",
  );
  t.mock.method(fs.promises, "lstat", () => new Promise(() => undefined));
  const isRejected = (): boolean => /does not respond/.test(revocations.rejectionReason([]) ?? "");
  await until(isRejected, "the rejection", { withinMs: 120_000 });
  for (const mock of blocking) assert.equal(mock.callCount(), 0);
});
