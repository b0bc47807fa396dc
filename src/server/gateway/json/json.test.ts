/**
 * Conversion between JSON and encoded messages. `test/server/api/gateway.core.test.ts` compares
 * results and error texts with real etcd.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { messageType, METHOD_PATHS, methodOf } from "../../../base/proto/descriptors.ts";
import {
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { AlarmResponse } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { JsonError, JsonReader, type JsonDocument } from "./json-reader.ts";
import { messageFromJson } from "./json-to-message.ts";
import { jsonInPieces, jsonInSlices, jsonOf } from "./message-to-json.ts";
import { guardedFieldsOf } from "./unknown-input.ts";
import { gatewayRoutes } from "../routes.ts";

const parse = (text: string | Uint8Array): JsonDocument | undefined =>
  new JsonReader(Buffer.from(text)).last();
const message = (name: string, text: string | Uint8Array): Uint8Array =>
  messageFromJson(messageType(`etcdserverpb.${name}`), parse(text)!);
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

function errorOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    assert.ok(error instanceof JsonError, String(error));
    return error.detail;
  }
  return assert.fail("it was accepted");
}

test("every path of the gateway has a method, and every method with a path in etcd is served", () => {
  const served = new Set([...gatewayRoutes().values()].map(({ path }) => path));
  for (const path of served) assert.ok(METHOD_PATHS.includes(path), path);
  assert.deepEqual(
    METHOD_PATHS.filter((path) => !served.has(path) && !path.startsWith("/grpc.")),
    ["/etcdserverpb.KV/RangeStream", "/walnutpb.Log/List", "/walnutpb.Log/Read"],
  );
});

test("fields are accepted with their own names and in camel case; unknown fields are ignored", () => {
  const expected = hex(
    RangeRequest.encode(
      RangeRequest.create({
        key: Buffer.from("a"),
        rangeEnd: Buffer.from("b?"),
        limit: 30,
        sortOrder: 2,
      }),
    ).finish(),
  );
  for (const text of [
    '{"key":"YQ==","range_end":"Yj8=","limit":"30","sort_order":"DESCEND"}',
    ' {"sortOrder":2,"limit":3e1,"rangeEnd":"Yj8","key":"YQ"} and ignored text',
    '{"nothing":{"like":["it",{"\\u0061":null}]},"key":"Y\\u0051==","limit":"30.0","range_end":"Yj8=","sortOrder":2.0}',
  ]) {
    const { key, rangeEnd, limit, sortOrder } = RangeRequest.decode(message("RangeRequest", text));
    assert.equal(
      hex(RangeRequest.encode(RangeRequest.create({ key, rangeEnd, limit, sortOrder })).finish()),
      expected,
      text,
    );
  }
});

test("null omits a field, and an unknown enum name is ignored", () => {
  const text = '{"key":"YQ==","limit":null,"sort_order":"SIDEWAYS","sort_target":"MOD"}';
  assert.equal(hex(message("RangeRequest", text)), "0a01613003");
});

/** Converts a request as the gateway does for a path below `/v3/`. */
function requestAt(path: string, text: string): Uint8Array {
  return messageFromJson(gatewayRoutes().get(`/v3/${path}`)!.request, parse(text)!);
}

test("unknown input that may stand for a guarded field is rejected with its place and the valid names", () => {
  assert.equal(
    errorOf(() => requestAt("kv/txn", '{"compares":[]}')),
    'proto: (line 1:2): unknown field "compares" in a write: etcdserverpb.TxnRequest has compare, success, failure',
  );
  assert.equal(
    errorOf(() => requestAt("kv/txn", '{"compare":[{"result":"not_equal"}]}')),
    'proto: (line 1:23): unknown value "not_equal" in a write: result is one of EQUAL, GREATER, LESS, NOT_EQUAL',
  );
  const writes = [
    ["kv/txn", '{"compare":[{"result":7}]}'],
    ["kv/txn", '{"compare":[{"TargetUnion":{"Version":1}}]}'],
    ["kv/txn", '{"failure":[{"request_txn":{"success":[{"request_put":{"Lease":7}}]}}]}'],
    ["kv/put", '{"lease_id":7}'],
    ["kv/deleterange", '{"prefix":true}'],
    ["lease/grant", '{"ttl":60}'],
    ["lock/lock", '{"leaseId":7}'],
    ["cluster/member/add", '{"is_learner":true}'],
    ["auth/user/add", '{"name":"ada","passwd":"secret"}'],
    ["auth/user/add", '{"name":"ada","options":{"nopassword":true}}'],
    ["election/proclaim", '{"Value":"YQ=="}'],
    ["auth/role/grant", '{"perm":{"permType":"write"}}'],
    ["kv/put", '{"lease":null,"value":"YQ==","lease_id":7}'],
  ] as const;
  for (const [path, text] of writes) {
    const error = errorOf(() => requestAt(path, text));
    assert.match(error, /unknown (field|value) .* in a write/, text);
  }
});

test("each guarded field is in the definitions", () => {
  const types = new Set([...gatewayRoutes().values()].map(({ request }) => request));
  for (const type of types) {
    for (const field of type.fields) if (field.kind === "message") types.add(field.message);
  }
  const guarded = [...types].filter((type) => guardedFieldsOf(type).length > 0);
  assert.equal(guarded.length, 14);
  for (const type of guarded) {
    const names = type.fields.map((field) => field.oneof ?? field.name);
    for (const name of guardedFieldsOf(type)) {
      assert.ok(names.includes(name), `${type.name}.${name}`);
    }
  }
});

test("a comparison is rejected if its target would make the server ignore its operand", () => {
  const txnWith = (compare: string): Uint8Array => requestAt("kv/txn", `{"compare":[${compare}]}`);
  assert.equal(
    errorOf(() => txnWith('{"value":"YQ=="}')),
    'proto: (line 1:14): ignored field "value" in a write: set "target" to "VALUE"',
  );
  assert.match(
    errorOf(() => txnWith('{"target":"CREATE","modRevision":"5"}')),
    /to "MOD"/,
  );
  const harmless = [
    '{"create_revision":"0"}',
    '{"version":3}',
    '{"value":"YQ==","target":3}',
    '{"target":"MOD","version":0}',
    '{"target":"LEASE","lease":7,"value":null}',
  ];
  for (const compare of harmless) assert.doesNotThrow(() => txnWith(compare), compare);
});

test("an unknown field is ignored if it has a default value, or no guarded field is omitted", () => {
  assert.equal(hex(requestAt("auth/enable", '{"client":1}')), "");
  assert.equal(hex(requestAt("lease/grant", '{"TTL":5,"keys":true}')), "0805");
  assert.equal(
    hex(requestAt("auth/role/grant", '{"perm":{"key":"YQ==","tries":0}}')),
    "1203120161",
  );
  assert.equal(
    hex(requestAt("kv/range", '{"key":"YQ==","timeout":5,"sort_order":"up"}')),
    "0a0161",
  );
  assert.equal(
    hex(requestAt("kv/txn", '{"success":[{"request_range":{"timeout":5}}]}')),
    "12020a00",
  );
  assert.equal(hex(requestAt("kv/put", '{"key":"YQ==","retry":null}')), "0a0161");
});

test("a zero is written in a oneof, but omitted elsewhere", () => {
  const { compare } = TxnRequest.decode(
    message("TxnRequest", '{"compare":[{"key":"YQ==","version":"0"}]}'),
  );
  assert.deepEqual(compare[0]!.targetUnion, { $case: "version", value: 0 });
  assert.equal(hex(message("RangeRequest", '{"limit":0,"serializable":false,"key":""}')), "");
});

test("errors have etcd's text and the position", () => {
  const cases: readonly (readonly [name: string, text: string | Uint8Array, expected: string])[] = [
    ["RangeRequest", "{", "unexpected EOF"],
    ["RangeRequest", '{"key":"YQ=="', "unexpected EOF"],
    ["RangeRequest", "{key:1}", "invalid character 'k' looking for beginning of object key string"],
    [
      "RangeRequest",
      '{"a":1,}',
      "invalid character '}' looking for beginning of object key string",
    ],
    [
      "RangeRequest",
      "{'a':1}",
      "invalid character '\\'' looking for beginning of object key string",
    ],
    ["RangeRequest", '{"a" 1}', "invalid character '1' after object key"],
    ["RangeRequest", '{"a":1 "b"}', "invalid character '\"' after object key:value pair"],
    ["RangeRequest", "[1 2]", "invalid character '2' after array element"],
    ["RangeRequest", '{"a":tru}', "invalid character '}' in literal true (expecting 'e')"],
    ["RangeRequest", '{"a":-x}', "invalid character 'x' in numeric literal"],
    ["RangeRequest", '{"a":1.}', "invalid character '}' after decimal point in numeric literal"],
    ["RangeRequest", '{"a":1ex}', "invalid character 'x' in exponent of numeric literal"],
    ["RangeRequest", '{"a":00}', "invalid character '0' after object key:value pair"],
    ["RangeRequest", '{"a":"\\x"}', "invalid character 'x' in string escape code"],
    [
      "RangeRequest",
      '{"a":"\\u12G4"}',
      "invalid character 'G' in \\u hexadecimal character escape",
    ],
    ["RangeRequest", '{"a":"\t"}', "invalid character '\\t' in string literal"],
    [
      "RangeRequest",
      Buffer.from('{"a":\xc3}', "latin1"),
      "invalid character 'Ã' looking for beginning of value",
    ],
    ["RangeRequest", "[".repeat(10_001), "invalid character '[' exceeded max depth"],
    ["RangeRequest", "null", "proto: syntax error (line 1:1): unexpected token null"],
    ["RangeRequest", "[]", "proto: syntax error (line 1:1): unexpected token ["],
    ["RangeRequest", '{"key":5}', "proto: (line 1:8): invalid value for bytes field key: 5"],
    ["RangeRequest", '{"key":"Z"}', 'proto: (line 1:8): invalid value for bytes field key: "Z"'],
    [
      "RangeRequest",
      '{"key":"Zg="}',
      'proto: (line 1:8): invalid value for bytes field key: "Zg="',
    ],
    [
      "RangeRequest",
      '{"key":"-+=="}',
      'proto: (line 1:8): invalid value for bytes field key: "-+=="',
    ],
    [
      "RangeRequest",
      '{"limit":1.5}',
      "proto: (line 1:10): invalid value for int64 field limit: 1.5",
    ],
    [
      "RangeRequest",
      '{"limit":" 1"}',
      'proto: (line 1:10): invalid value for int64 field limit: " 1"',
    ],
    [
      "RangeRequest",
      '{"limit":1e19}',
      "proto: (line 1:10): invalid value for int64 field limit: 1e19",
    ],
    ["RangeRequest", '{"limit":[1]}', "proto: (line 1:10): invalid value for int64 field limit: ["],
    [
      "RangeRequest",
      '{"sort_order":1.5}',
      "proto: (line 1:15): invalid value for enum field sortOrder: 1.5",
    ],
    [
      "RangeRequest",
      '{"serializable":1}',
      "proto: (line 1:17): invalid value for bool field serializable: 1",
    ],
    ["RangeRequest", '{"limit":null,"limit":1}', 'proto: (line 1:15): duplicate field "limit"'],
    [
      "RangeRequest",
      '\n\n {"é":\n\n  "é", "limit":"x"}',
      'proto: (line 3:16): invalid value for int64 field limit: "x"',
    ],
    ["RangeRequest", '{"x":"\\ud800"}', "proto: unexpected EOF"],
    [
      "RangeRequest",
      '{"x":"\\ud800 abcdefg"}',
      'proto: syntax error (line 1:6): invalid escape code " abcde" in string',
    ],
    [
      "RangeRequest",
      Buffer.from('{"x":"\xff"}', "latin1"),
      "proto: syntax error (line 1:6): invalid UTF-8 in string",
    ],
    [
      "MemberRemoveRequest",
      '{"ID":-1}',
      "proto: (line 1:7): invalid value for uint64 field ID: -1",
    ],
    ["TxnRequest", '{"compare":{}}', "proto: syntax error (line 1:12): unexpected token {"],
    ["TxnRequest", '{"success":[null]}', "proto: syntax error (line 1:13): unexpected token null"],
    [
      "TxnRequest",
      '{"compare":[{"version":"1","value":"YQ=="}]}',
      'proto: (line 1:28): error parsing "value", oneof etcdserverpb.Compare.target_union is already set',
    ],
  ];
  for (const [name, text, expected] of cases) {
    assert.equal(
      errorOf(() => message(name, text)),
      expected,
    );
  }
});

test("transactions can be nested as deep as the handler's codec allows", () => {
  const nested = (depth: number): string =>
    `${'{"success":[{"request_txn":'.repeat(depth)}{}${"}]}".repeat(depth)}`;
  assert.ok(TxnRequest.decode(message("TxnRequest", nested(500))));
  assert.equal(
    errorOf(() => message("TxnRequest", nested(510))),
    "proto: exceeded max recursion depth",
  );
});

test("64-bit integers keep their exact value in every notation", () => {
  for (const text of [
    "18446744073709551615",
    '"18446744073709551615"',
    "1844674407370955161.5e1",
  ]) {
    assert.equal(
      hex(message("MemberRemoveRequest", `{"ID":${text}}`)),
      "08ffffffffffffffffff01",
      text,
    );
  }
  assert.equal(hex(message("LeaseRevokeRequest", '{"ID":"-1"}')), "08ffffffffffffffffff01");
  for (const zero of ["0e400", "-0", '"0.0e-400"']) {
    assert.equal(hex(message("LeaseRevokeRequest", `{"ID":${zero}}`)), "");
  }
});

test("values that arrive in chunks are parsed like a single text", async () => {
  const values = [
    '{"key":"YQ==","x":[1,-2.5e3,"\\ud83d\\ude00é"]}',
    '{"ID":7}',
    "[]",
    '{"a":{"b":{}}}',
    "true",
    '"x"',
  ];
  const text = Buffer.from(values.join("\n "));
  await fc.assert(
    fc.property(fc.array(fc.nat(text.length), { maxLength: 8 }), (cuts) => {
      const reader = new JsonReader();
      const found: string[] = [];
      const take = (document: JsonDocument | undefined): boolean => {
        if (document === undefined) return false;
        found.push(
          Buffer.from(document.text.subarray(document.root.start, document.root.end)).toString(),
        );
        return true;
      };
      let at = 0;
      for (const cut of [...cuts, text.length].sort((a, b) => a - b)) {
        reader.push(text.subarray(at, cut));
        at = cut;
        while (take(reader.next()));
      }
      take(reader.last());
      assert.deepEqual(found, values);
    }),
  );
});

test("a reader keeps only the current value in memory", () => {
  const reader = new JsonReader();
  const value = Buffer.from(`{"key":"${"x".repeat(3_000)}"}`);
  for (let i = 0; i < 1_000; i++) {
    reader.push(value);
    assert.ok(reader.next() !== undefined);
    assert.ok(reader.heldBytes < 20_000, `${reader.heldBytes}`);
  }
});

const field = fc.oneof(fc.constant(0), fc.integer({ min: -5, max: 300 }), fc.maxSafeInteger());
const bytes = fc.uint8Array({ maxLength: 40 });

test("a message survives the conversion to JSON and back", async () => {
  const request = fc.record({
    key: bytes,
    rangeEnd: bytes,
    limit: field,
    revision: field,
    serializable: fc.boolean(),
  });
  await fc.assert(
    fc.property(request, fc.constantFrom<0 | 1 | 2>(0, 1, 2), (parts, sortOrder) => {
      const wire = RangeRequest.encode(RangeRequest.create({ ...parts, sortOrder })).finish();
      assert.equal(
        hex(message("RangeRequest", jsonOf(messageType("etcdserverpb.RangeRequest"), wire))),
        hex(wire),
      );
    }),
  );
});

const HEADER = { clusterId: 18446744073709551615n, memberId: 1n, revision: 7, raftTerm: 2 };

test("a response has the names and order of the definition, and omits zeros", () => {
  const kv = {
    key: Buffer.from("k"),
    createRevision: 2,
    modRevision: 3,
    version: 1,
    value: Buffer.from("<v>"),
    lease: -1n,
  };
  const txn = TxnResponse.encode({
    header: HEADER,
    succeeded: true,
    responses: [
      {
        response: {
          $case: "responseRange",
          value: { header: undefined, kvs: [kv], more: false, count: 1 },
        },
      },
      {
        response: {
          $case: "responseTxn",
          value: { header: HEADER, succeeded: false, responses: [] },
        },
      },
      { response: undefined },
    ],
  }).finish();
  assert.equal(
    jsonOf(messageType("etcdserverpb.TxnResponse"), txn),
    '{"header":{"cluster_id":"18446744073709551615","member_id":"1","revision":"7","raft_term":"2"},"succeeded":true,"responses":[' +
      '{"response_range":{"kvs":[{"key":"aw==","create_revision":"2","mod_revision":"3","version":"1","value":"PHY+",' +
      '"lease":"-1"}],"count":"1"}},' +
      '{"response_txn":{"header":{"cluster_id":"18446744073709551615","member_id":"1","revision":"7","raft_term":"2"}}},{}]}',
  );
  const alarms = AlarmResponse.encode({
    header: undefined,
    alarms: [{ memberID: 1n, alarm: 1 }],
  }).finish();
  assert.equal(
    jsonOf(messageType("etcdserverpb.AlarmResponse"), alarms),
    '{"alarms":[{"memberID":"1","alarm":"NOSPACE"}]}',
  );
});

test("encoding a large response in slices gives the same text", async () => {
  const kvs = Array.from({ length: 20_000 }, (_, i) => ({
    key: Buffer.from(`key ${i}`),
    createRevision: i,
    modRevision: i,
    version: 1,
    value: Buffer.alloc(40, i),
    lease: 0n,
  }));
  const wire = RangeResponse.encode({ header: HEADER, kvs, more: true, count: 20_000 }).finish();
  const type = messageType("etcdserverpb.RangeResponse");
  let yields = 0;
  const text = await jsonInSlices(type, wire, {
    yield: () => {
      yields++;
      return Promise.resolve();
    },
  });
  assert.ok(text === jsonOf(type, wire));
  assert.ok(yields >= 3, `${yields} yields`);
  assert.equal((JSON.parse(text) as { kvs: unknown[] }).kvs.length, 20_000);
});

test("encoding a large response in parts gives the same text, for nested messages too", async () => {
  const kvs = Array.from({ length: 9_000 }, (_, i) => ({
    key: Buffer.from(`key ${i}`),
    value: Buffer.alloc(60, i),
    version: i,
  }));
  const range = RangeResponse.fromPartial({ header: HEADER, kvs, more: true, count: 20_000 });
  const response = { $case: "responseRange", value: range } as const;
  const txn = TxnResponse.fromPartial({
    header: HEADER,
    responses: [{ response }, {}, { response }],
  });
  const messages = [
    ["etcdserverpb.RangeResponse", RangeResponse.encode(range).finish()],
    ["etcdserverpb.TxnResponse", TxnResponse.encode(txn).finish()],
    ["etcdserverpb.RangeResponse", RangeResponse.encode(RangeResponse.create()).finish()],
  ] as const;
  for (const [name, wire] of messages) {
    const type = messageType(name);
    const pieces: string[] = [];
    const parts = Array.from({ length: Math.ceil(wire.length / 7) }, (_, i) =>
      wire.subarray(7 * i, 7 * i + 7),
    );
    for (const piece of jsonInPieces(type, { size: wire.length, parts: () => parts })) {
      pieces.push(piece);
    }
    assert.equal(pieces.join(""), jsonOf(type, wire));
    assert.ok(wire.length === 0 || pieces.length > 3, `${pieces.length} pieces`);
    assert.ok(
      pieces.every((piece) => piece.length < 600_000),
      "every part is short",
    );
  }
});

test("the name of an object's own method is not a gRPC method", () => {
  assert.equal(methodOf("toString"), undefined);
});

test("an integer of two million digits is rejected without a quadratic search", () => {
  assert.match(
    errorOf(() => message("RangeRequest", `{"limit":1${"0".repeat(2_000_000)}1}`)),
    /invalid value for int64/,
  );
});

test("a long value is decoded whole, and padding or a foreign character at the end of a piece is rejected", () => {
  const key = Buffer.alloc(200_000, "ab?\u00ff>");
  const digits = key.toString("base64");
  assert.ok(key.equals(RangeRequest.decode(message("RangeRequest", `{"key":"${digits}"}`)).key));
  for (const wrong of ["YQ==", "YQ!!"]) {
    const text = `{"key":"${digits.slice(0, 65_532)}${wrong}${digits}"}`;
    assert.match(
      errorOf(() => message("RangeRequest", text)),
      /invalid value for bytes/,
    );
  }
});
