import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { createAuthority, readAuthorities } from "./authority.js";
import { Revocations, revokedSerials, serialOf, withRevoked } from "./revocations.js";
import { TestAuthority } from "./testing/authority.js";

test("a list keeps its entries when it grows, also beyond 64 KiB", () => {
  const { cert, key } = createAuthority("client", 0);
  const { signer } = readAuthorities({ name: "", bytes: Buffer.from(cert) }, { name: "", bytes: Buffer.from(key) });
  const serials = Array.from({ length: 4_000 }, (_, i) => (0x7000 + 2 * i).toString(16));
  const first = withRevoked(withRevoked(undefined, [], signer, 0), serials, signer, 0);
  assert.deepEqual([...revokedSerials(withRevoked(first, ["01"], signer, 0))], [...serials, "01"]);
});

test("the optional list may be missing, applies beside the other one, and revives nothing when it is lost or outdated", (t) => {
  const authority = TestAuthority.for(t);
  const files = [authority.issue(), authority.issue(), authority.issue()];
  const [path, optional] = [join(authority.folder, "given.crl"), join(authority.folder, "optional.crl")];
  authority.revoke(path, [files[0]!]);
  const warned: unknown[] = [];
  const lists = new Revocations(
    { revocationList: { path }, optionalRevocationList: optional },
    { warn: (_message, fields) => void warned.push(fields?.["path"]) },
  );
  const certificates = files.map(({ certificate }) => new X509Certificate(readFileSync(certificate.path)));
  const accepted = (): boolean[] => certificates.map((each) => lists.rejectionReason([each]) === undefined);
  assert.deepEqual(accepted(), [false, true, true]);
  authority.revoke(optional, [files[1]!], "der");
  assert.deepEqual(accepted(), [false, false, true]);
  writeFileSync(optional, "");
  assert.deepEqual(accepted(), [false, false, false]);
  assert.equal(lists.maybeRevoked([certificates[2]!]), undefined, "its open connections stay");
  rmSync(optional);
  assert.deepEqual(accepted(), [false, false, true]);
  const serials = certificates.map(serialOf);
  assert.deepEqual(lists.report(), { revoked: [], revokedEarlier: [serials[1]] });
  authority.revoke(optional, [files[2]!], "der");
  assert.deepEqual(accepted(), [false, false, false]);
  assert.deepEqual(lists.report(), { revoked: [serials[2]], revokedEarlier: [serials[1]] });
  authority.revoke(optional, files, "der");
  assert.deepEqual([lists.reload(), lists.report().revokedEarlier], [undefined, []]);
  assert.deepEqual(warned, [optional, optional], "one warning for each change that lacks a certificate");
});
