import assert from "node:assert/strict";
import { test } from "node:test";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { encodeV2Request, makeV2Request } from "../../base/proto/v2-request.ts";
import type { Entry } from "../../base/proto/raft.ts";
import { entryRequestJson } from "./request-json.ts";
import { withoutSecrets } from "./secrets.ts";

const entryOf = (data: Uint8Array): Entry => ({ type: 0, term: 1, index: 1, data });
const request = (fields: Parameters<typeof InternalRaftRequest.fromPartial>[0]): Entry =>
  entryOf(InternalRaftRequest.encode(InternalRaftRequest.fromPartial(fields)).finish());

const WITH_SECRETS = {
  "a login": request({
    authenticate: { name: "ann", password: "S3CRET", simpleToken: "S3CRET.17" },
  }),
  "a new user": request({
    authUserAdd: { name: "ann", password: "S3CRET", hashedPassword: "$2a$10$S3CRET" },
  }),
  "a new password": request({
    authUserChangePassword: { name: "ann", hashedPassword: "$2a$10$S3CRET" },
  }),
};

for (const [name, entry] of Object.entries(WITH_SECRETS)) {
  test(`secrets of ${name} are masked in the request and in its bytes; the name is kept`, () => {
    const masked = withoutSecrets(entry);
    assert.doesNotMatch(latin1FromBytes(masked.data), /S3CRET/);
    const json = JSON.stringify(entryRequestJson(masked));
    assert.match(json, /"ann"/);
    assert.match(json, /"\*\*\*"/);
    assert.match(JSON.stringify(entryRequestJson(entry)), /S3CRET/);
  });
}

test("an empty password is not shown as a masked one", () => {
  const entry = request({ authUserAdd: { name: "ann", password: "", hashedPassword: "" } });
  assert.doesNotMatch(JSON.stringify(entryRequestJson(withoutSecrets(entry))), /\*/);
});

test("entries without secrets are not changed", () => {
  const others = [
    request({ put: { key: utf8FromText("password"), value: utf8FromText("x") } }),
    request({ authRoleAdd: { name: "role" } }),
    entryOf(
      encodeV2Request(makeV2Request({ id: 1n, method: "PUT", path: "/0/version", val: "3.5.0" })),
    ),
    entryOf(new Uint8Array(0)),
    entryOf(Uint8Array.of(255)),
    { ...entryOf(Uint8Array.of(1)), type: 1 as const },
  ];
  for (const entry of others) assert.equal(withoutSecrets(entry), entry);
});
