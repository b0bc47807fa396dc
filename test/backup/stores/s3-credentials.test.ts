import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { after } from "node:test";
import { mebibytes } from "../../../src/base/units.ts";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import { create, fails, keysIn } from "./conformance.ts";
import { mockStore, refusal, startMock, WRITTEN, xml, type Script } from "./mock-s3.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-credentials-"));
after(() => rmSync(folder, { recursive: true }));

const NO_KEYS = { AWS_ACCESS_KEY_ID: undefined, AWS_SECRET_ACCESS_KEY: undefined };
const inAnHour = (): string => new Date(Date.now() + 3_600_000).toISOString();
const role = (id: string): string =>
  JSON.stringify({
    Code: "Success",
    AccessKeyId: id,
    SecretAccessKey: "role-secret",
    Token: "role-token",
    Expiration: inAnHour(),
  });

function file(name: string, text: string | Uint8Array): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

/** Accepts the first request and then only the key "second". */
const rotating =
  (status: number, code: string): Script =>
  ({ keyId }, count) =>
    count === 1 || keyId === "second" ? WRITTEN : refusal(status, code);

async function assertRenews(
  { store, requests }: Awaited<ReturnType<typeof mockStore>>,
  rotate = (): unknown => 0,
): Promise<void> {
  await create(store, "1");
  rotate();
  await create(store, "2");
  await create(store, "3");
  assert.deepEqual(
    requests.map(({ keyId }) => keyId),
    ["first", "first", "second", "second"],
  );
}

test("without credentials nothing is sent, and the error says where they come from", async (t) => {
  const { store, requests } = await mockStore(t, () => WRITTEN, { env: NO_KEYS });
  await fails(create(store, "1"), "BACKUP_DENIED", /no credentials: .*set AWS_ACCESS_KEY_ID/);
  assert.equal(requests.length, 0);
});

test("a changed file of credentials is read when the old key is rejected", async (t) => {
  const write = (id: string): string =>
    file("credentials", `[backup]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`);
  const env = { ...NO_KEYS, AWS_PROFILE: "backup", AWS_SHARED_CREDENTIALS_FILE: write("first") };
  await assertRenews(await mockStore(t, rotating(403, "InvalidAccessKeyId"), { env }), () =>
    write("second"),
  );
});

test("a profile gives the endpoint and the region", async (t) => {
  const other = await startMock(t, () => WRITTEN);
  const AWS_CONFIG_FILE = file(
    "config",
    `[default]\nregion = eu-north-1\nendpoint_url = ${other.endpoint}\n`,
  );
  const { store } = await mockStore(t, () => WRITTEN, {
    env: { AWS_CONFIG_FILE, AWS_REGION: undefined, AWS_ENDPOINT_URL: undefined },
  });
  await create(store, "1");
  assert.deepEqual(
    other.requests.map(({ region, path }) => [region, path]),
    [["eu-north-1", "/bucket/prod/1"]],
  );
});

test("a web identity is exchanged again, with the new token, when its credentials have expired", async (t) => {
  const sts = await startMock(t, ({ body }) => {
    const token = new URLSearchParams(body.toString()).get("WebIdentityToken");
    if (token === "revoked") {
      return {
        ...xml(
          "ErrorResponse",
          "<Error><Code>InvalidIdentityToken</Code><Message>No.</Message></Error>",
        ),
        status: 400,
      };
    }
    const credentials = `<AccessKeyId>${token}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${inAnHour()}</Expiration>`;
    return xml(
      "AssumeRoleWithWebIdentityResponse",
      `<AssumeRoleWithWebIdentityResult><Credentials>${credentials}</Credentials></AssumeRoleWithWebIdentityResult>`,
    );
  });
  const env = {
    ...NO_KEYS,
    AWS_ENDPOINT_URL_STS: sts.endpoint,
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/backup",
    AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "first"),
  };
  await assertRenews(await mockStore(t, rotating(400, "ExpiredToken"), { env }), () =>
    file("token", "second"),
  );
  file("token", "revoked");
  await fails(
    create((await mockStore(t, () => WRITTEN, { env })).store, "1"),
    "BACKUP_DENIED",
    /no credentials: .*InvalidIdentityToken/,
  );
});

test("the role of a container is used and renewed", async (t) => {
  const agent = await startMock(t, (_, count) => ({
    body: role(count === 1 ? "first" : "second"),
  }));
  const env = { ...NO_KEYS, AWS_CONTAINER_CREDENTIALS_FULL_URI: `${agent.endpoint}/role` };
  await assertRenews(await mockStore(t, rotating(400, "ExpiredToken"), { env }));
});

test("the role of an instance is used and renewed", async (t) => {
  let id = "first";
  const metadata = await startMock(t, ({ path }) => ({
    body: path.endsWith("/backup") ? role(id) : "backup",
  }));
  const env = {
    ...NO_KEYS,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: metadata.endpoint,
    AWS_EC2_METADATA_DISABLED: undefined,
  };
  await assertRenews(await mockStore(t, rotating(400, "ExpiredToken"), { env }), () => {
    id = "second";
  });
});

test("the command line of a credential_process is not repeated", async (t) => {
  const AWS_CONFIG_FILE = file("process", "[default]\ncredential_process = exit 1 # password\n");
  const { store } = await mockStore(t, () => WRITTEN, { env: { ...NO_KEYS, AWS_CONFIG_FILE } });
  assert.doesNotMatch(
    (await fails(create(store, "1"), "BACKUP_DENIED", /no credentials/)).message,
    /password/,
  );
});

test("without a region the store's own is found, and kept", async (t) => {
  const answers = [
    { ...refusal(301, "PermanentRedirect"), headers: { "x-amz-bucket-region": "eu-west-1" } },
    {
      ...xml("Error", "<Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region>"),
      status: 400,
    },
  ];
  for (const answer of answers) {
    const { store, requests } = await mockStore(
      t,
      ({ region }) => (region === "eu-west-1" ? WRITTEN : answer),
      {
        env: { AWS_REGION: undefined },
      },
    );
    for (const key of ["1", "2"]) await create(store, key);
    assert.deepEqual(
      requests.map(({ region }) => region),
      ["us-east-1", "eu-west-1", "eu-west-1"],
    );
  }
});

test("requests are signed with the store's time if this machine's is wrong", async (t) => {
  const { store, requests } = await mockStore(t, ({ headers }) => ({
    ...(String(headers["x-amz-date"]).startsWith("2001")
      ? WRITTEN
      : refusal(403, "RequestTimeTooSkewed")),
    headers: { ...WRITTEN.headers, date: "Fri, 01 Jun 2001 00:00:00 GMT" },
  }));
  for (const key of ["1", "2"]) await create(store, key);
  assert.equal(requests.length, 3);
});

test("a store's certificate is checked, with the authorities of AWS_CA_BUNDLE or of the profile", async (t) => {
  const authority = TestAuthority.for(t);
  const env = { AWS_ENDPOINT_URL: (await startMock(t, () => WRITTEN, authority.issue())).endpoint };
  process.env["NODE_TLS_REJECT_UNAUTHORIZED"] = "0"; // meant for some application
  t.after(() => delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"]);
  await fails(
    create((await mockStore(t, () => undefined, { env })).store, "1"),
    "BACKUP_UNREACHABLE",
    /AWS_CA_BUNDLE/,
  );
  const trusting = await mockStore(t, () => undefined, {
    env: { ...env, AWS_CA_BUNDLE: authority.trustedAuthority.path },
  });
  assert.equal(await create(trusting.store, "1"), true);

  const profile = (path: string): string => file("bundle", `[default]\nca_bundle = ${path}\n`);
  const { store } = await mockStore(t, () => undefined, {
    env: { ...env, AWS_CONFIG_FILE: profile(join(folder, "missing")) },
  });
  await fails(
    create(store, "1"),
    "BACKUP_SETTING_INVALID",
    /cannot read ca_bundle in the AWS profile "default"/,
  );
  profile(authority.trustedAuthority.path);
  assert.equal(await create(store, "1"), true);
});

test("a profile's addressing_style decides where the bucket is named, unless the variable is set", async (t) => {
  const cases = [
    ["virtual", undefined, "BACKUP_UNREACHABLE", /looked up bucket\.store\.invalid/],
    ["virtual", "true", "BACKUP_UNREACHABLE", /looked up store\.invalid/],
    [
      "path",
      undefined,
      "BACKUP_UNREACHABLE",
      /looked up store\.invalid.*storage service in AWS_ENDPOINT_URL_S3/,
    ],
    [
      "host",
      undefined,
      "BACKUP_SETTING_INVALID",
      /addressing_style in the AWS profile "default" is "host"/,
    ],
  ] as const;
  for (const [style, AWS_S3_FORCE_PATH_STYLE, code, detail] of cases) {
    const AWS_CONFIG_FILE = file("style", `[default]\ns3 =\n  addressing_style = ${style}\n`);
    const env = {
      AWS_CONFIG_FILE,
      AWS_S3_FORCE_PATH_STYLE,
      AWS_ENDPOINT_URL_S3: "http://store.invalid",
    };
    await fails(create((await mockStore(t, () => WRITTEN, { env })).store, "1"), code, detail);
  }
});

test("an error names the source whose credentials are rejected, or that gives none", async (t) => {
  const agent = await startMock(t, () => ({ body: role("id") }));
  const AWS_CONFIG_FILE = file(
    "sources",
    "[profile keys]\naws_access_key_id = a\naws_secret_access_key = b\n[profile half]\naws_access_key_id = a\n[profile tool]\ncredential_process = false\n",
  );
  const cases: [Record<string, string | undefined>, RegExp][] = [
    [{}, /credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY$/],
    [
      { AWS_SECRET_ACCESS_KEY: undefined },
      /set AWS_SECRET_ACCESS_KEY, which AWS_ACCESS_KEY_ID needs/,
    ],
    [{ AWS_PROFILE: "keys" }, /credentials from the AWS profile "keys"/],
    [{ AWS_PROFILE: "half" }, /profile "half" both aws_access_key_id and aws_secret_access_key/],
    [{ AWS_PROFILE: "tool" }, /check credential_process in the AWS profile "tool"/],
    [{ AWS_PROFILE: "typo" }, /check AWS_PROFILE.*"typo".*unset AWS_PROFILE/],
    [
      { ...NO_KEYS, AWS_SHARED_CREDENTIALS_FILE: join(folder, "missing") },
      /AWS_SHARED_CREDENTIALS_FILE, .*missing/,
    ],
    [{ ...NO_KEYS, AWS_ROLE_ARN: "role" }, /set AWS_WEB_IDENTITY_TOKEN_FILE/],
    [
      { ...NO_KEYS, AWS_ROLE_ARN: "role", AWS_WEB_IDENTITY_TOKEN_FILE: join(folder, "missing") },
      /ENOENT.*check AWS_WEB_IDENTITY_TOKEN_FILE/,
    ],
    [
      { ...NO_KEYS, AWS_CONTAINER_CREDENTIALS_FULL_URI: `${agent.endpoint}/role` },
      /from the container's role/,
    ],
  ];
  for (const [env, detail] of cases) {
    const { store } = await mockStore(t, () => refusal(403, "InvalidAccessKeyId"), {
      env: { AWS_CONFIG_FILE, ...env },
    });
    await fails(create(store, "1"), "BACKUP_DENIED", detail);
  }
});

test("a bucket that demands server-side encryption gets the headers with each new object, and not with its parts", async (t) => {
  const HEADER = "x-amz-server-side-encryption";
  const demanding: Script = ({ operation, headers, query }) => {
    if (query.has("uploadId") === HEADER in headers) {
      return refusal(403, "AccessDenied", "Access Denied");
    }
    if (operation === "CreateMultipartUpload") {
      return xml("InitiateMultipartUploadResult", "<UploadId>1</UploadId>");
    }
    return operation === "CompleteMultipartUpload"
      ? xml("CompleteMultipartUploadResult", "<ETag>1</ETag>")
      : WRITTEN;
  };
  await fails(create((await mockStore(t, demanding)).store, "1"), "BACKUP_DENIED", /AWS_S3_SSE/);
  const cases = [
    [{ AWS_S3_SSE: "AES256" }, ["AES256", undefined]],
    [{ AWS_S3_SSE_KMS_KEY_ID: "alias/backup" }, ["aws:kms", "alias/backup"]],
  ] as const;
  for (const [env, expected] of cases) {
    const { store, requests } = await mockStore(t, demanding, { env });
    await create(store, "1");
    await store.write("2", [Buffer.alloc(mebibytes(8))], 0);
    for (const { headers } of requests.slice(0, 2)) {
      assert.deepEqual([headers[HEADER], headers[`${HEADER}-aws-kms-key-id`]], expected);
    }
  }
});

test("a profile from Windows is read, or rejected with the cause before any request", async (t) => {
  const text =
    "\ufeff[default]\r\n# keys\r\naws_access_key_id = a\r\naws_secret_access_key = b\r\n";
  for (const variable of ["AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"]) {
    for (const [content, fault] of [
      [text, undefined],
      [Buffer.from(text, "utf16le"), /saved is UTF-16/],
      [text.replaceAll("\n", ""), /end with CR alone/],
    ] as const) {
      const env = { ...NO_KEYS, [variable]: file("saved", content) };
      const { store, requests } = await mockStore(t, () => WRITTEN, { env });
      await (fault === undefined
        ? create(store, "1")
        : fails(create(store, "1"), "BACKUP_SETTING_INVALID", fault));
      assert.deepEqual(
        requests.map(({ keyId }) => keyId),
        fault === undefined ? ["a"] : [],
      );
    }
  }
});

test("the error of a profile that is written like a shell's variables names the cause", async (t) => {
  for (const [lines, cause] of [
    ["AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b", /write AWS_ACCESS_KEY_ID in lower case/],
    ['aws_access_key_id="a"\naws_secret_access_key="b"', /quotes count as a part of its keys/],
  ] as const) {
    const env = { ...NO_KEYS, AWS_SHARED_CREDENTIALS_FILE: file("shell", `[default]\n${lines}\n`) };
    const { store } = await mockStore(t, () => refusal(403, "InvalidAccessKeyId"), { env });
    await assert.rejects(create(store, "1"), cause);
  }
});

test("after a redirect to the bucket's region, STS is still asked in the configured one", async (t) => {
  const credentials = `<AccessKeyId>role</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${inAnHour()}</Expiration>`;
  const sts = await startMock(t, () =>
    xml(
      "AssumeRoleResponse",
      `<AssumeRoleResult><Credentials>${credentials}</Credentials></AssumeRoleResult>`,
    ),
  );
  const AWS_CONFIG_FILE = file(
    "role",
    "[default]\nrole_arn = arn:aws:iam::123456789012:role/backup\nsource_profile = keys\n[profile keys]\naws_access_key_id = a\naws_secret_access_key = b\n",
  );
  const moved = {
    ...refusal(301, "PermanentRedirect"),
    headers: { "x-amz-bucket-region": "eu-west-1" },
  };
  const { store, requests } = await mockStore(
    t,
    ({ region }) => (region === "eu-west-1" ? WRITTEN : moved),
    {
      env: {
        ...NO_KEYS,
        AWS_CONFIG_FILE,
        AWS_REGION: "us-west-2",
        AWS_ENDPOINT_URL_STS: sts.endpoint,
      },
    },
  );
  await create(store, "1");
  assert.equal(requests.at(-1)?.keyId, "role");
  assert.deepEqual(new Set(sts.requests.map(({ region }) => region)), new Set(["us-west-2"]));
});

test("an error names the variable that has a line end, and does not show its value", async (t) => {
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]) {
    for (const end of ["\n", "\r"]) {
      const env = { [name]: `hunter2${end}` };
      const { store } = await mockStore(t, () => refusal(403, "SignatureDoesNotMatch"), { env });
      const { message } = await fails(
        create(store, "1"),
        "BACKUP_DENIED",
        new RegExp(`${name} has .*a line end`),
      );
      assert.doesNotMatch(message, /hunter2|network/);
    }
  }
});

test("an error names an endpoint that has the bucket in it, or the wrong scheme", async (t) => {
  const NAMES_BUCKET = /if AWS_ENDPOINT_URL is the URL of the bucket, remove the bucket's name/;
  const cases = [
    ["http://HOST/bucket", refusal(404, "NoSuchKey"), "BACKUP_DENIED", NAMES_BUCKET],
    [
      "http://HOST/bucket/",
      refusal(403, "AccessDenied", "Access Denied"),
      "BACKUP_DENIED",
      NAMES_BUCKET,
    ],
    ["http://HOST/bucket", {}, "BACKUP_UNREACHABLE", NAMES_BUCKET],
    [
      "https://HOST",
      {},
      "BACKUP_UNREACHABLE",
      /not TLS: check https:\/\/ and the port in AWS_ENDPOINT_URL$/,
    ],
    [
      "http://HOST",
      { status: 400, body: "Use TLS." },
      "BACKUP_UNREACHABLE",
      /AWS_ENDPOINT_URL.*may need https:/,
    ],
  ] as const;
  for (const [form, answer, code, detail] of cases) {
    const { host } = new URL((await startMock(t, () => answer)).endpoint);
    const { store } = await mockStore(t, () => undefined, {
      env: { AWS_ENDPOINT_URL: form.replace("HOST", host) },
    });
    await fails(keysIn(store, "a/"), code, detail);
  }
});
