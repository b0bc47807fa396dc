import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { utf8FromText } from "../../base/binary/text.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import {
  ConfChangeType,
  encodeConfChange,
  encodeConfChangeV2,
  EntryType,
  type ConfChange,
  type Entry,
} from "../../base/proto/raft.ts";
import { encodeV2Request, makeV2Request } from "../../base/proto/v2-request.ts";
import { describeEntryRequest } from "./describe-request.ts";
import { entryRequestJson } from "./request-json.ts";

const bytes = utf8FromText;
const entryOf = (data: Uint8Array, type: EntryType = EntryType.normal): Entry => ({
  type,
  term: 1,
  index: 1,
  data,
});
type Fields = Parameters<typeof InternalRaftRequest.fromPartial>[0];
const request = (fields: Fields): Entry =>
  entryOf(InternalRaftRequest.encode(InternalRaftRequest.fromPartial(fields)).finish());
const text = (fields: Fields): string => describeEntryRequest(request(fields));

test("a put is described by its key, its value and its options", () => {
  assert.equal(text({ put: { key: bytes("a"), value: bytes("1") } }), 'put "a" "1"');
  assert.equal(text({ put: { key: bytes("a") } }), 'put "a" ""');
  assert.equal(
    text({
      put: { key: bytes("a"), lease: 0x1234n, prevKv: true, ignoreValue: true, ignoreLease: true },
    }),
    'put "a" "" lease=0000000000001234 ignore-value ignore-lease prev-kv',
  );
});

test("unprintable bytes are shown in hexadecimal; long values are shortened, with their length", () => {
  assert.equal(
    text({ put: { key: Uint8Array.of(0, 255), value: bytes('say "x"\\') } }),
    'put 0x00ff "say \\"x\\"\\\\"',
  );
  assert.equal(
    text({ put: { key: bytes("ä"), value: bytes("{}\r\n") } }),
    String.raw`put "ä" "{}\r\n"`,
  );
  assert.equal(
    text({ put: { key: bytes("\u202ea"), value: bytes("\u001b") } }),
    String.raw`put "\u202ea" 0x1b`,
  );
  const long = bytes("€".repeat(30));
  assert.equal(
    text({ put: { key: long, value: long } }),
    `put "${"€".repeat(30)}" "${"€".repeat(21)}"… (90 bytes)`,
  );
  assert.equal(
    text({ put: { key: bytes("k"), value: bytes("v".repeat(65)) } }),
    `put "k" "${"v".repeat(64)}"… (65 bytes)`,
  );
  assert.equal(
    text({ put: { key: bytes("k"), value: bytes("v".repeat(64)) } }),
    `put "k" "${"v".repeat(64)}"`,
  );
});

test("ranges and deletes are described by their key range", () => {
  assert.equal(text({ range: { key: bytes("a") } }), 'range "a"');
  assert.equal(
    text({ range: { key: bytes("a"), rangeEnd: bytes("b"), revision: 7 } }),
    'range ["a", "b") rev=7',
  );
  assert.equal(
    text({ deleteRange: { key: bytes("a"), rangeEnd: Uint8Array.of(0) } }),
    'delete ["a", end)',
  );
  assert.equal(text({ deleteRange: { key: bytes("a") } }), 'delete "a"');
});

test("transactions are described by their conditions and both branches, including nested ones", () => {
  const put = {
    request: { $case: "requestPut", value: { key: bytes("b"), value: bytes("2") } },
  } as const;
  const range = { request: { $case: "requestRange", value: { key: bytes("c") } } } as const;
  const del = { request: { $case: "requestDeleteRange", value: { key: bytes("d") } } } as const;
  const inner = { request: { $case: "requestTxn" as const, value: { success: [range] } } };
  assert.equal(text({ txn: {} }), "txn if true then [] else []");
  assert.equal(
    text({
      txn: {
        compare: [
          {
            result: 0,
            target: 3,
            key: bytes("a"),
            targetUnion: { $case: "value", value: bytes("1") },
          },
          {
            result: 1,
            target: 2,
            key: bytes("a"),
            targetUnion: { $case: "modRevision", value: 5 },
          },
          {
            result: 2,
            target: 0,
            key: bytes("a"),
            rangeEnd: bytes("b"),
            targetUnion: { $case: "version", value: 0 },
          },
          {
            result: 3,
            target: 1,
            key: bytes("a"),
            targetUnion: { $case: "createRevision", value: 0 },
          },
        ],
        success: [put, inner],
        failure: [del, {}],
      },
    }),
    'txn if value("a") = "1" and modRevision("a") > 5 and version(["a", "b")) < 0 and createRevision("a") != 0 ' +
      'then [put "b" "2"; txn if true then [range "c"] else []] else [delete "d"; nothing]',
  );
});

test("every other request is described by its kind and its fields", () => {
  assert.equal(
    text({ compaction: { revision: 5, physical: true } }),
    'compaction {"revision":5,"physical":true}',
  );
  assert.match(text({ leaseGrant: { TTL: 60, ID: 7n } }), /^leaseGrant \{.*"0000000000000007"/);
  assert.match(
    text({ leaseRevoke: { ID: 0x7587_870a_1b2c_3d4en } }),
    /^leaseRevoke \{"ID":"7587870a1b2c3d4e"\}/,
  );
  assert.match(
    text({ alarm: { action: 1, memberID: 9n, alarm: 1 } }),
    /^alarm \{"action":1,"memberID":"9","alarm":1\}/,
  );
  assert.equal(text({ clusterVersionSet: { ver: "3.5.0" } }), 'clusterVersionSet {"ver":"3.5.0"}');
  assert.match(
    text({ authUserAdd: { name: "root", password: "" } }),
    /^authUserAdd \{"name":"root"/,
  );
  assert.match(text({ header: { ID: 1n } }), /^a request with nothing in it$/);
});

test("entries that no client requested are described, too", () => {
  assert.equal(describeEntryRequest(entryOf(new Uint8Array(0))), "empty: a leader's term begins");
  const v2 = encodeV2Request(
    makeV2Request({ id: 1n, method: "PUT", path: "/0/version", val: "3.5.0" }),
  );
  assert.equal(describeEntryRequest(entryOf(v2)), "v2 PUT /0/version 3.5.0");
  const sync = encodeV2Request(makeV2Request({ id: 1n, method: "SYNC" }));
  assert.equal(describeEntryRequest(entryOf(sync)), "v2 SYNC");
});

test("configuration changes are described by the change and the member", () => {
  const change = (fields: Partial<ConfChange>): string =>
    describeEntryRequest(
      entryOf(
        encodeConfChange({
          id: 1n,
          type: ConfChangeType.addNode,
          nodeId: 0xabcn,
          context: new Uint8Array(0),
          ...fields,
        }),
        EntryType.confChange,
      ),
    );
  assert.equal(change({}), "add member abc");
  assert.equal(change({ context: bytes('{"name":"m1"}') }), 'add member abc {"name":"m1"}');
  assert.equal(change({ type: ConfChangeType.removeNode }), "remove member abc");
  assert.equal(change({ type: ConfChangeType.updateNode }), "update member abc");
  assert.equal(change({ type: ConfChangeType.addLearnerNode }), "add learner abc");
  const v2 = (changes: { type: ConfChangeType; nodeId: bigint }[]): Entry =>
    entryOf(
      encodeConfChangeV2({ transition: 0, changes, context: new Uint8Array(0) }),
      EntryType.confChangeV2,
    );
  const two = v2([
    { type: ConfChangeType.addLearnerNode, nodeId: 1n },
    { type: ConfChangeType.removeNode, nodeId: 2n },
  ]);
  assert.equal(describeEntryRequest(two), "add learner 1, remove member 2");
  assert.equal(describeEntryRequest(v2([])), "leave joint configuration");
  assert.deepEqual(entryRequestJson(two), {
    confChangeV2: {
      transition: 0,
      changes: [
        { type: "add learner", nodeId: "1" },
        { type: "remove member", nodeId: "2" },
      ],
      context: "",
    },
  });
});

test("JSON contains bytes in base64 and 64-bit IDs as strings", () => {
  assert.deepEqual(
    entryRequestJson(request({ header: { ID: 1n << 60n }, put: { key: bytes("a"), lease: 5n } })),
    {
      header: { ID: "1152921504606846976" },
      put: { key: "YQ==", lease: "5" },
    },
  );
  assert.equal(entryRequestJson(entryOf(new Uint8Array(0))), null);
  const v2 = encodeV2Request(
    makeV2Request({ id: 3n, method: "PUT", path: "/0/version", val: "3.5.0" }),
  );
  assert.deepEqual(entryRequestJson(entryOf(v2)), {
    v2: { id: "3", method: "PUT", path: "/0/version", val: "3.5.0" },
  });
  const add = encodeConfChange({
    id: 4n,
    type: ConfChangeType.addNode,
    nodeId: 0xabcn,
    context: bytes("{}"),
  });
  assert.deepEqual(entryRequestJson(entryOf(add, EntryType.confChange)), {
    confChange: { id: "4", type: "add member", nodeId: "abc", context: "{}" },
  });
});

test("bytes that cannot be decoded are reported as such, in text and in JSON", () => {
  for (const type of Object.values(EntryType)) {
    const bad = entryOf(Uint8Array.of(0xff, 0xff, 0xff), type);
    const expected =
      type === EntryType.normal
        ? /^data 0xffffff$/
        : /^3 bytes that cannot be decoded \(WIRE_[A-Z]+: /;
    assert.match(describeEntryRequest(bad), expected);
    const json = entryRequestJson(bad) as { undecodable: string; why: string };
    assert.equal(json.undecodable, "////");
    assert.match(json.why, /WIRE_/);
  }
});

test("any entry is described in one line, and as valid JSON", async () => {
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 60 }),
      fc.constantFrom(...Object.values(EntryType)),
      (data, type) => {
        const line = describeEntryRequest(entryOf(data, type));
        assert.ok(line.length > 0 && !/[\n\r\0]/.test(line), JSON.stringify(line));
        JSON.parse(JSON.stringify(entryRequestJson(entryOf(data, type))));
      },
    ),
    { numRuns: 500 },
  );
});

test("the user who sent the request is shown, in quotes", () => {
  const header = { username: "ann" };
  assert.equal(
    text({ header, put: { key: bytes("a"), value: bytes("1") } }),
    'put "a" "1" user="ann"',
  );
  assert.match(text({ header, compaction: { revision: 5 } }), /^compaction .* user="ann"$/);
});

test("IDs are written as etcdctl writes them", () => {
  const leaseIs = {
    result: 0,
    target: 4,
    key: bytes("a"),
    targetUnion: { $case: "lease", value: 0x12n },
  } as const;
  assert.match(text({ txn: { compare: [leaseIs] } }), /lease\("a"\) = 0000000000000012 /);
  assert.match(text({ clusterMemberAttrSet: { memberID: 0x8e9en } }), /"memberID":"8e9e"/);
});

test("a condition without an operand for its target is shown as a comparison with zero", () => {
  const condition = (compare: object): string =>
    text({ txn: { compare: [{ key: bytes("a"), ...compare }] } });
  assert.match(condition({ result: 0, target: 0 }), /version\("a"\) = 0 /);
  assert.match(condition({ result: 1, target: 1 }), /createRevision\("a"\) > 0 /);
  assert.match(condition({ result: 3, target: 3 }), /value\("a"\) != "" /);
  assert.match(
    condition({ result: 0, target: 2, targetUnion: { $case: "version", value: 5 } }),
    /modRevision\("a"\) = 0 /,
  );
  assert.match(condition({ result: 0, target: 9 }), /\?9\?\("a"\) /);
});
