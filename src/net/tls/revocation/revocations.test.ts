import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import fs, { readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import test from "node:test";
import { createAuthority, readAuthorities } from "../authority.ts";
import { pem } from "../der.ts";
import { revokedSerials, serialOf, withRevoked } from "./revocation-list.ts";
import { Revocations } from "./revocations.ts";
import { TestAuthority } from "../test-support/authority.ts";

test("a list keeps its entries when it grows, also beyond 64 KiB", () => {
  const { cert, key } = createAuthority("client", 0);
  const { signer } = readAuthorities(
    { name: "", bytes: Buffer.from(cert) },
    { name: "", bytes: Buffer.from(key) },
  );
  const serials = Array.from({ length: 4_000 }, (_, i) => (0x7000 + 2 * i).toString(16));
  const first = withRevoked(withRevoked(undefined, [], signer, 0), serials, signer, 0);
  assert.deepEqual([...revokedSerials(withRevoked(first, ["01"], signer, 0))], [...serials, "01"]);
});

test("the optional list may be missing, applies beside the other one, and revives nothing when it is lost or outdated", (t) => {
  const authority = TestAuthority.for(t);
  const files = [authority.issue(), authority.issue(), authority.issue()];
  const [path, optional] = [
    join(authority.folder, "given.crl"),
    join(authority.folder, "optional.crl"),
  ];
  authority.revoke(path, [files[0]!]);
  const warned: unknown[] = [];
  const lists = new Revocations(
    { revocationList: { path }, optionalRevocationList: optional },
    { warn: (_message, fields) => void warned.push(fields?.["path"]) },
  );
  const certificates = files.map(
    ({ certificate }) => new X509Certificate(readFileSync(certificate.path)),
  );
  const accepted = (): boolean[] =>
    certificates.map((each) => lists.rejectionReason([each]) === undefined);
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
  assert.deepEqual(
    warned,
    [optional, optional],
    "one warning for each change that lacks a certificate",
  );
});

test("an optional list that cannot be reached is not taken for a missing one", (t) => {
  const authority = TestAuthority.for(t);
  const [link, target] = [join(authority.folder, "link.crl"), join(authority.folder, "target.crl")];
  symlinkSync(target, link);
  const lists = new Revocations(
    { optionalRevocationList: link },
    { warn: (message) => assert.fail(message) },
  );
  assert.match(lists.rejectionReason([]) ?? "", /link\.crl cannot be read/);
  authority.revoke(target, [authority.issue()], "der");
  assert.equal(lists.rejectionReason([]), undefined);
});

test("a list is read again after a failed read, although it has not changed", (t) => {
  const authority = TestAuthority.for(t);
  const path = join(authority.folder, "given.crl");
  authority.revoke(path, [authority.issue()]);
  const lists = new Revocations(
    { revocationList: { path } },
    { warn: (message) => assert.fail(message) },
  );
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  t.mock.method(fs, "statSync", () => ({ ctimeMs: 1 })); // an old file
  t.mock.method(fs, "openSync", () => assert.fail("EMFILE"), { times: 1 });
  syncBuiltinESMExports();
  assert.match(lists.reload() ?? "", /EMFILE/);
  syncBuiltinESMExports();
  assert.equal(lists.reload(), undefined);
});

test("all lists of a file count, however it was saved, and a damaged one is not skipped", () => {
  const { cert, key } = createAuthority("client", 0);
  const { signer } = readAuthorities(
    { name: "", bytes: Buffer.from(cert) },
    { name: "", bytes: Buffer.from(key) },
  );
  const [one, two] = [
    withRevoked(undefined, ["01"], signer, 0),
    withRevoked(undefined, ["02"], signer, 0),
  ];
  const [a, b] = [pem("X509 CRL", one), pem("X509 CRL", two)];
  const read = (parts: (string | Uint8Array)[]) => [
    ...revokedSerials(Buffer.concat(parts.map((part) => Buffer.from(part)))),
  ];
  const utf16 = Buffer.from(`\ufeff${a}${b}`.replaceAll("\n", "\r\n"), "utf16le");
  for (const parts of [
    [a, b],
    [one, two],
    [a.trim(), b],
    ["Issuer: a\n", a, cert, b],
    ["\ufeff", a, "\ufeff", b],
    [utf16],
  ]) {
    assert.deepEqual(read(parts), ["01", "02"]);
  }
  for (const parts of [
    [a, b.slice(0, 99)],
    [a, b.slice(99)],
    [a, b.replace("\n", "\n!")],
    [a, two],
    [utf16, a],
    [a, utf16],
    [one, b],
  ]) {
    assert.throws(() => read(parts), { code: "TLS_INVALID" });
  }
});
