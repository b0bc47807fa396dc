/** The limits of the files that flags name. `limited-file.test.ts` has pipes and devices. */
import assert from "node:assert/strict";
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { silentLog } from "../../src/base/platform/exports.ts";
import { gibibytes } from "../../src/base/units.ts";
import { Revocations } from "../../src/net/tls/revocation/revocations.ts";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { freePort } from "../support/ports.ts";
import { runWalnut } from "../support/recovered.ts";

test("a file above its limit is rejected with its path and that limit", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue();
  const huge = join(authority.folder, "huge");
  writeFileSync(huge, "");
  truncateSync(huge, gibibytes(1)); // it takes no space
  const [client, peer] = [
    `https://127.0.0.1:${await freePort()}`,
    `http://127.0.0.1:${await freePort()}`,
  ];
  const server = [
    `--data-dir=${join(authority.folder, "data")}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--cert-file=${certificate.path}`,
  ];
  const withKey = [...server, `--key-file=${key.path}`];
  const cases: [args: string[], limit: string][] = [
    [[`--config-file=${huge}`], "1 MiB"],
    [[...server, `--key-file=${huge}`], "16 MiB"],
    [[...withKey, `--trusted-ca-file=${huge}`], "16 MiB"],
    [[...withKey, `--auth-token=jwt,sign-method=ES256,priv-key=${huge}`], "16 MiB"],
    [["get", "a", `--endpoints=${client}`, `--cacert=${huge}`], "16 MiB"],
  ];
  for (const [args, limit] of cases) {
    const { code, stderr } = await runWalnut(...args);
    assert.notEqual(code, 0);
    assert.ok(
      stderr.includes(huge) && stderr.includes(`more than ${limit}, the limit for`),
      stderr,
    );
  }
  // A member starts with a revocation list that it cannot read, and rejects each certificate.
  const lists = new Revocations({ revocationList: { path: huge } }, silentLog);
  assert.match(lists.rejectionReason([]) ?? "", /huge cannot be read: it has more than 256 MiB/);
});
