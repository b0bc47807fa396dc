/**
 * The expected texts were recorded from etcdctl and etcdutl 3.6.14 and 3.7.1, with the commands in
 * the titles.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import {
  MemberAddResponse,
  MemberListResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import { RangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  HashKVResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { COMMANDS } from "../../../base/versions/commands.ts";
import type { EtcdVersion } from "../../../base/versions/server.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { createPrinter } from "./create-printer.ts";
import type { Printer } from "./printer.ts";

function printed(version: EtcdVersion, format: string, print: (printer: Printer) => void): string {
  let text = "";
  const io = {
    out: (data: string) => {
      text += data;
    },
  } as CommandIo;
  const [writeOut = "", hex] = format.split(" ");
  print(createPrinter({ writeOut, hex: hex === "--hex", behaviour: COMMANDS[version] }, io));
  return text;
}

const endpoint = "http://127.0.0.1:24870";
const header = {
  clusterId: 0xcdf818194e3a8c32n,
  memberId: 0x8e9e05c52164694dn,
  revision: 2,
  raftTerm: 2,
};

test("endpoint status, -w json", () => {
  const response = StatusResponse.create({
    header,
    version: "3.7.1",
    dbSize: 20480,
    dbSizeInUse: 16384,
    leader: header.memberId,
    raftIndex: 14,
    raftTerm: 2,
    raftAppliedIndex: 14,
    storageVersion: "3.7.0",
    dbSizeQuota: 100_000,
    downgradeInfo: {},
  });
  const print = (printer: Printer): void => printer.endpointStatus([{ endpoint, response }]);
  assert.equal(
    printed("3.5", "simple", print),
    `${endpoint}, 8e9e05c52164694d, 3.7.1, 20 kB, true, false, 2, 14, 14, \n`,
  );
  assert.equal(
    printed("3.6", "simple", print),
    `${endpoint}, 8e9e05c52164694d, 3.7.1, 3.7.0, 20 kB, 16 kB, 20%, 100 kB, true, false, 2, 14, 14, , , false\n`,
  );
  assert.ok(printed("3.5", "json", print).endsWith('"dbSizeInUse":16384}}]\n'));
  assert.ok(
    printed("3.7", "json", print).endsWith(
      '16384,"storageVersion":"3.7.0","dbSizeQuota":100000,"downgradeInfo":{}}}]\n',
    ),
  );
  assert.deepEqual(
    (["3.5", "3.6"] as const).map((version) =>
      printed(version, "json", (printer) => printer.endpointStatus([])),
    ),
    ["[]\n", "null\n"],
  );
});

test("endpoint hashkv -w table", () => {
  const response = HashKVResponse.create({ header, hash: 2587454935, hashRevision: 2 });
  const print = (printer: Printer): void => printer.endpointHashKv([{ endpoint, response }]);
  assert.deepEqual(printed("3.6", "table", print).split("\n"), [
    "+------------------------+------------+---------------+",
    "|        ENDPOINT        |    HASH    | HASH REVISION |",
    "+------------------------+------------+---------------+",
    "| http://127.0.0.1:24870 | 2587454935 |             2 |",
    "+------------------------+------------+---------------+",
    "",
  ]);
  assert.deepEqual(printed("3.7", "table", print).split("\n"), [
    "┌────────────────────────┬────────────┬───────────────┐",
    "│        ENDPOINT        │    HASH    │ HASH REVISION │",
    "├────────────────────────┼────────────┼───────────────┤",
    "│ http://127.0.0.1:24870 │ 2587454935 │             2 │",
    "└────────────────────────┴────────────┴───────────────┘",
    "",
  ]);
});

test("member add --learner, member list --hex", () => {
  const member = { ID: 0xe22b379ece2418f2n, peerURLs: ["http://x:1"], isLearner: true };
  const added = MemberAddResponse.create({ header, member });
  assert.equal(
    printed("3.6", "simple", (printer) => printer.memberAdd(added)),
    "Member e22b379ece2418f2 added as learner to cluster cdf818194e3a8c32\n",
  );
  const list = MemberListResponse.create({ header: { ...header, revision: 0 }, members: [member] });
  const print = (printer: Printer): void => printer.memberList(list);
  assert.match(
    printed("3.5", "json --hex", print),
    /"name":"","peerURLs":\["http:\/\/x:1"\],"clientURLS":null\}/,
  );
  assert.match(printed("3.6", "json --hex", print), /"clientURLs":null\}/);
  assert.match(
    printed("3.7", "json --hex", print),
    /\{"ID":"e22b379ece2418f2","peerURLs":\[".*"\],"isLearner":true\}/,
  );
  assert.match(
    printed("3.5", "fields --hex", print),
    /^"MemberID" : 10276657743932975437\n"Revision" : 0\n/m,
  );
  assert.match(
    printed("3.6", "fields --hex", print),
    /^"MemberID" : 8e9e05c52164694d\n"RaftTerm" : 2\n/m,
  );
});

for (const [writeOut, hex] of [
  ["simple", false],
  ["simple", true],
  ["json", false],
  ["fields", false],
  ["protobuf", false],
] as const) {
  test(`a large range is printed in small writes, one at a time: ${writeOut}${hex ? " --hex" : ""}`, async () => {
    const value = new Uint8Array(1000).fill(0x61);
    const kvs = Array.from({ length: 500 }, (_, n) => ({
      key: Buffer.from(`key-${n}`),
      value,
      version: n,
      lease: BigInt(n),
    }));
    const response = RangeResponse.create({ header, kvs, more: true, count: 501 });
    const encoded = RangeResponse.encode(response).finish();
    const [whole, paced]: [Uint8Array[], Uint8Array[]] = [[], []];
    const io = {
      out: (data: Uint8Array) => void whole.push(data),
      outPaced: async (data: Uint8Array) => {
        const count = paced.push(data);
        await nextIteration();
        assert.equal(paced.length, count, "the next write waits for this one");
      },
    } as CommandIo;
    const printer = createPrinter({ writeOut, hex, behaviour: COMMANDS["3.7"] }, io);
    printer.get(response, false);
    await printer.getEncoded([encoded], false);
    assert.ok(paced.every(({ length }) => length <= 64 * 1024));
    const output = Buffer.concat(paced);
    assert.ok(output.equals(Buffer.concat(whole)));
    for (const size of [1, 1_009, 300_000]) {
      paced.length = 0;
      await printer.getEncoded(cut(encoded, size), false);
      assert.ok(output.equals(Buffer.concat(paced)), `in chunks of ${size} bytes`);
    }
    await assert.rejects(printer.getEncoded(cut(encoded.subarray(0, -100), 1_009), false), {
      code: "WIRE_TRUNCATED",
    });
    if (writeOut === "protobuf") assert.ok(output.equals(encoded));
    if (writeOut !== "json") return;
    const parsed = JSON.parse(output.toString()) as { kvs: object[]; count: number };
    assert.deepEqual([parsed.kvs.length, parsed.count], [500, 501]);
    assert.deepEqual(parsed.kvs[0], { key: btoa("key-0"), value: btoa("a".repeat(1000)) });
  });
}

function* cut(bytes: Uint8Array, size: number): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

test("a pair is printed before the end of its response has arrived, also after a value that spans many chunks", async () => {
  const kvs = [2_000_000, 10, 3_000_000].map((size, n) => ({
    key: Buffer.from(`key-${n}`),
    value: Buffer.alloc(size, "v"),
  }));
  const encoded = RangeResponse.encode(RangeResponse.create({ header, kvs, count: 3 })).finish();
  const paced: Uint8Array[] = [];
  const io = { outPaced: async (data: Uint8Array) => void paced.push(data) } as CommandIo;
  function* chunks(): Generator<Uint8Array> {
    yield* cut(encoded.subarray(0, -100), 16_384);
    assert.match(Buffer.concat(paced).toString(), /^key-0\nv+\nkey-1\nv+\n$/);
    yield encoded.subarray(-100);
  }
  await createPrinter(
    { writeOut: "simple", hex: false, behaviour: COMMANDS["3.7"] },
    io,
  ).getEncoded(chunks(), false);
  assert.equal(
    Buffer.concat(paced).toString(),
    kvs.map(({ key, value }) => `${key.toString()}\n${value.toString()}\n`).join(""),
  );
});
