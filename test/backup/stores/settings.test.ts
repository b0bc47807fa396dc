import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { inspect } from "node:util";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import {
  type BackupSettings,
  openBackupDependencies,
  openWriterDependencies,
} from "../../../src/backup/continuous/node/dependencies.ts";
import { parseBackupUrl } from "../../../src/backup/continuous/node/url.ts";
import { isBackupUrl } from "../../../src/base/addresses/url-as-path.ts";
import { s3Environment, useS3Environment } from "../../support/s3-environment.ts";
import { fileWith, folder, newKey } from "./codec-fixture.ts";
import { fails } from "./conformance.ts";
import { startMock } from "./mock-s3.ts";

const platform = nodePlatform();
const [key, other] = [await newKey(), await newKey()];

async function assertRejected(settings: Partial<BackupSettings>, detail: RegExp): Promise<void> {
  const error = await fails(
    openBackupDependencies({ url: "file:///backup", ...settings }, platform),
    "BACKUP_SETTING_INVALID",
    detail,
  );
  assert.doesNotMatch(inspect(error), new RegExp(`hunter2|${key.identity.slice(20, 40)}`, "i"));
}

test("a URL names a bucket and a literal prefix, or a folder", () => {
  assert.deepEqual(parseBackupUrl("s3://b-1"), {
    kind: "s3",
    url: "s3://b-1",
    bucket: "b-1",
    prefix: "",
  });
  assert.deepEqual(parseBackupUrl("S3://b.1/a b/%20ü@/"), {
    kind: "s3",
    url: "S3://b.1/a b/%20ü@",
    bucket: "b.1",
    prefix: "a b/%20ü@/",
  });
  assert.deepEqual(parseBackupUrl("file:///mnt/a%20b c/"), {
    kind: "file",
    url: "file:///mnt/a%20b c",
    path: "/mnt/a b c",
  });
  assert.deepEqual(["s3://b", "FILE:///x", "./s3://b", "s3:", "/mnt"].map(isBackupUrl), [
    true,
    true,
    false,
    false,
    false,
  ]);
});

test("a bad URL is rejected with the way out, and without its secret", async () => {
  const cases: Record<string, RegExp> = {
    "": /is empty/,
    "/mnt/backup": /put file:\/\/ before it/,
    "bucket/prod": /use s3:\/\/bucket\/prefix or file/,
    "gs://bucket/prod": /set AWS_ENDPOINT_URL/,
    "s3://id:hunter2@bucket/prod": /has credentials/,
    "s3://id:hunter2/x@bucket/prod": /has credentials/,
    "https://hunter2@host/bucket": /has credentials/,
    "s3:/id:hunter2@bucket": /has credentials/,
    "s3://host:9000/bucket": /or a port/,
    "s3://bucket/prod?secret=hunter2": /has a \? or #/,
    "s3://": /no valid name of a bucket/,
    "s3:///prod": /no valid name of a bucket/,
    "s3://b--usw2-az1--x-s3/prod": /directory bucket/,
    "s3://bucket//prod": /"\/\/", "\." or "\.\."/,
    "s3://bucket/a/../b": /"\/\/", "\." or "\.\."/,
    "s3://bucket/prod\r": /prod\\r" has a control character/,
    [`s3://bucket/${"ü".repeat(400)}`]: /more than 768 bytes/,
    "file://mnt/backup": /three slashes/,
    "file:///": /names no directory/,
    "file:///100%": /write %25/,
  };
  for (const [url, detail] of Object.entries(cases)) await assertRejected({ url }, detail);
});

test("a writer needs a key or the recipient none, and a reader needs neither", async () => {
  const url = "file:///backup";
  const open = (keys: Partial<BackupSettings>): ReturnType<typeof openWriterDependencies> =>
    openWriterDependencies({ url, ...keys }, platform);
  for (const keys of [{}, { recipients: [] }]) {
    await fails(
      open(keys),
      "BACKUP_SETTING_INVALID",
      /age-keygen -o FILE.*--backup-recipient=none/,
    );
  }
  for (const keys of [
    { recipients: ["none", key.recipient] },
    { recipients: ["none"], identityFile: key.file },
  ]) {
    await fails(open(keys), "BACKUP_SETTING_INVALID", /a key is given too/);
  }
  assert.equal((await open({ recipients: ["none"] })).codec.encrypts, false);
  assert.equal((await open({ recipients: [key.recipient] })).codec.encrypts, true);
  assert.equal((await open({ identityFile: key.file })).codec.encrypts, true);
  assert.equal((await openBackupDependencies({ url }, platform)).codec.encrypts, false);
});

test("a bad recipient is rejected, and a private key is not repeated", async () => {
  await assertRejected({ recipients: [key.identity] }, /is a private key/);
  await assertRejected({ recipients: [key.identity.toLowerCase()] }, /is a private key/);
  await assertRejected(
    { recipients: [key.recipient, "hunter2"] },
    /^recipient 2 is not of the form/,
  );
  await assertRejected({ recipients: [""] }, /not of the form/);
  await assertRejected({ recipients: [key.recipient.slice(0, -1)] }, /is mistyped/);
});

test("a bad identity file is rejected, and no line of it is repeated", async () => {
  await assertRejected(
    { identityFile: join(folder, "missing") },
    /cannot read .*missing \(ENOENT: no such file or directory\)/,
  );
  await assertRejected({ identityFile: folder }, /EISDIR/);
  await assertRejected({ identityFile: key.identity }, /put the key in a file/);
  const contents: [string, RegExp][] = [
    ["# nothing\n", /has no line AGE-SECRET-KEY/],
    [`# a key\n${key.identity.slice(0, -1)}`, /^line 2 .* no valid identity/],
    [key.recipient, /is a recipient/],
    ["-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2", /SSH key/],
    ["age-encryption.org/v1\n", /encrypted file/],
    ["x".repeat(300_000), /too large/],
  ];
  for (const [content, detail] of contents) {
    await assertRejected({ identityFile: fileWith(content) }, detail);
  }
  await assertRejected(
    { recipients: [other.recipient], identityFile: key.file },
    /belongs to a recipient/,
  );
});

test("bad variables of S3 are rejected; with good ones no request is made", async (t) => {
  const { endpoint, connections } = await startMock(t, () => undefined);
  const url = "s3://bucket/prod";
  const cases: [string, string][] = [
    ["AWS_ENDPOINT_URL", "localhost:9000"],
    ["AWS_ENDPOINT_URL_S3", "http://id:hunter2@127.0.0.1"],
    ["AWS_REGION", "eu west"],
    ["AWS_S3_FORCE_PATH_STYLE", "maybe"],
    ["AWS_CA_BUNDLE", join(folder, "missing")],
    ["AWS_S3_SSE", "yes"],
    ["AWS_S3_SSE_KMS_KEY_ID", "alias/backup\n"],
    ["AWS_CA_BUNDLE", key.file],
  ];
  for (const [name, value] of cases) {
    useS3Environment({ ...s3Environment(endpoint), [name]: value });
    await assertRejected({ url }, new RegExp(name));
  }
  useS3Environment(s3Environment(endpoint));
  const { store } = await openBackupDependencies({ url: `${url}/` }, platform);
  store.close();
  assert.deepEqual([store.url, connections()], [url, 0]);
});
