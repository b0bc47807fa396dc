import assert from "node:assert/strict";
import { createHmac, generateKeyPairSync, type KeyObject } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { AuthError } from "../auth/errors.ts";
import { silentLog } from "../../base/platform/log.ts";
import { parseAuthToken, SIGN_METHODS } from "./auth-token.ts";
import { CredentialsError } from "./errors.ts";
import { JwtTokens } from "./jwt-tokens.ts";

interface Fixture {
  readonly directory: string;
  readonly file: (name: string, content: string | Uint8Array) => string;
  readonly open: (option: string) => JwtTokens;
  readonly pass: (seconds: number) => void;
  readonly now: () => number;
}

function jwtFixture(t: TestContext): Fixture {
  const directory = mkdtempSync(join(tmpdir(), "walnut-jwt-"));
  t.after(() => rmSync(directory, { recursive: true }));
  let now = 1_800_000_000_000;
  return {
    directory,
    file: (name, content) => {
      const path = join(directory, name);
      writeFileSync(path, content);
      return path;
    },
    open: (option) => {
      const settings = parseAuthToken(option);
      assert.ok(settings.kind === "jwt");
      return new JwtTokens({ clock: { wallNow: () => now }, log: silentLog }, settings.jwt);
    },
    pass: (seconds) => {
      now += seconds * 1000;
    },
    now: () => now,
  };
}

const CURVES: Readonly<Record<string, string>> = { ES256: "P-256", ES384: "P-384", ES512: "P-521" };

function pairFor(method: string): { publicKey: KeyObject; privateKey: KeyObject } {
  const namedCurve = CURVES[method];
  if (namedCurve !== undefined) return generateKeyPairSync("ec", { namedCurve });
  if (method === "EdDSA") return generateKeyPairSync("ed25519");
  return generateKeyPairSync("rsa", { modulusLength: method === "RS256" ? 1024 : 2048 });
}

const pem = (key: KeyObject): string =>
  key.export({ format: "pem", type: key.type === "private" ? "pkcs8" : "spki" });

test("tokens of every method have the user and the revision; with only the public key they can be verified", async (t) => {
  const { file, open } = jwtFixture(t);
  for (const method of SIGN_METHODS) {
    if (method.startsWith("HS")) {
      const tokens = open(
        `jwt,sign-method=${method},priv-key=${file("secret", "a secret of the cluster")}`,
      );
      const token = await tokens.issue("", "alice", 7);
      assert.deepEqual(await bearerOf(tokens, token), { username: "alice", revision: 7 });
      continue;
    }
    const { publicKey, privateKey } = pairFor(method);
    const [open_, closed] = [
      file(`${method}.pub`, pem(publicKey)),
      file(`${method}.key`, pem(privateKey)),
    ];
    const tokens = open(`jwt,sign-method=${method},pub-key=${open_},priv-key=${closed}`);
    const token = await tokens.issue("", "alice", 7);
    assert.deepEqual(await bearerOf(tokens, token), { username: "alice", revision: 7 }, method);
    const checker = open(`jwt,sign-method=${method},pub-key=${open_}`);
    assert.deepEqual(await bearerOf(checker, token), { username: "alice", revision: 7 }, method);
    await assert.rejects(checker.issue("", "alice", 7), (error) => {
      return error instanceof AuthError && error.code === "AUTH_VERIFY_ONLY";
    });
  }
});

async function bearerOf(
  tokens: JwtTokens,
  token: string,
): Promise<{ username: string; revision: number } | undefined> {
  const found = await tokens.find(token);
  return found === undefined ? undefined : { username: found.username, revision: found.revision! };
}

test("a token expires after its TTL, cached or not", async (t) => {
  const { file, open, pass } = jwtFixture(t);
  const option = `jwt,sign-method=HS256,priv-key=${file("secret", "secret")},ttl=10s`;
  const [first, second] = [open(option), open(option)];
  const token = await first.issue("", "alice", 1);
  pass(9);
  assert.ok(await first.find(token));
  pass(2);
  assert.equal(await first.find(token), undefined);
  assert.equal(await second.find(token), undefined);
});

/** A token with any header, payload and secret. */
function forged(header: object, payload: object, secret: string): string {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const text = `${part(header)}.${part(payload)}`;
  return `${text}.${createHmac("sha256", secret).update(text).digest("base64url")}`;
}

test("tokens with another key or method, or with missing or invalid claims, are rejected", async (t) => {
  const { file, open, now } = jwtFixture(t);
  const tokens = open(`jwt,sign-method=HS256,priv-key=${file("secret", "secret")}`);
  const header = { alg: "HS256", typ: "JWT" };
  const payload = { username: "root", revision: 1, exp: now() / 1000 + 60 };
  assert.ok(
    await tokens.find(forged(header, payload, "secret")),
    "a valid token made by the test is accepted",
  );
  for (const [why, token] of [
    ["another secret", forged(header, payload, "guess")],
    ["no signature", `${forged(header, payload, "secret").split(".").slice(0, 2).join(".")}.`],
    ["method none", forged({ ...header, alg: "none" }, payload, "secret")],
    ["another method", forged({ ...header, alg: "HS384" }, payload, "secret")],
    ["no user", forged(header, { ...payload, username: undefined }, "secret")],
    ["a user that is a number", forged(header, { ...payload, username: 1 }, "secret")],
    ["no revision", forged(header, { ...payload, revision: undefined }, "secret")],
    ["expired", forged(header, { ...payload, exp: now() / 1000 - 1 }, "secret")],
    ["not valid yet", forged(header, { ...payload, nbf: now() / 1000 + 30 }, "secret")],
    ["issued in the future", forged(header, { ...payload, iat: now() / 1000 + 30 }, "secret")],
    ["a time that is not a number", forged(header, { ...payload, exp: "never" }, "secret")],
    ["a part too many", `${forged(header, payload, "secret")}.`],
    ["padding", `${forged(header, payload, "secret")}=`],
    ["nothing", ""],
    ["a simple token", "abcdefghijklmnop.17"],
  ] as const) {
    assert.equal(await tokens.find(token), undefined, why);
  }
  const early = forged(header, { ...payload, iat: now() / 1000 + 30 }, "secret");
  assert.equal(
    (await tokens.find(early, false))?.username,
    "root",
    "etcd 3.6 ignores the time of issue",
  );
});

test("a token signed with the public key as an HMAC secret is rejected", async (t) => {
  const { file, open, now } = jwtFixture(t);
  const { publicKey, privateKey } = pairFor("RS256");
  const [open_, closed] = [file("a.pub", pem(publicKey)), file("a.key", pem(privateKey))];
  const tokens = open(`jwt,sign-method=RS256,pub-key=${open_},priv-key=${closed}`);
  const payload = { username: "root", revision: 1, exp: now() / 1000 + 60 };
  assert.equal(
    await tokens.find(forged({ alg: "HS256", typ: "JWT" }, payload, pem(publicKey))),
    undefined,
  );
});

test("missing and invalid keys, and keys of another kind or pair, are rejected with TOKEN_KEY_UNUSABLE", (t) => {
  const { file, open, directory } = jwtFixture(t);
  const [one, other] = [pairFor("RS256"), pairFor("RS256")];
  const curve = pairFor("ES256");
  for (const options of [
    "sign-method=RS256",
    "sign-method=HS256",
    `sign-method=HS256,priv-key=${file("empty", "")}`,
    `sign-method=RS256,priv-key=${join(directory, "nowhere")}`,
    `sign-method=RS256,priv-key=${file("text", "text")}`,
    `sign-method=RS256,pub-key=${file("text.pub", "text")}`,
    `sign-method=RS256,priv-key=${file("curve", pem(curve.privateKey))}`,
    `sign-method=ES256,pub-key=${file("one.pub", pem(one.publicKey))}`,
    `sign-method=ES384,priv-key=${file("curve", pem(curve.privateKey))}`,
    `sign-method=ES512,pub-key=${file("curve.pub", pem(curve.publicKey))}`,
    `sign-method=EdDSA,priv-key=${file("curve", pem(curve.privateKey))}`,
    `sign-method=PS512,priv-key=${file("short", pem(one.privateKey))}`,
    `sign-method=RS256,priv-key=${file("shorter", pem(generateKeyPairSync("rsa", { modulusLength: 1016 }).privateKey))}`,
    `sign-method=RS256,pub-key=${file("one.pub", pem(one.publicKey))},priv-key=${file("other", pem(other.privateKey))}`,
  ]) {
    assert.throws(
      () => open(`jwt,${options}`),
      (error) => error instanceof CredentialsError && error.code === "TOKEN_KEY_UNUSABLE",
      options,
    );
  }
});
