/**
 * A program without types that leaves out an option of a library is told its name, or gets a
 * default.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import * as grpc from "../../src/net/grpc/exports.ts";
import * as http2 from "../../src/net/http2/exports.ts";
import * as raft from "../../src/raft/exports.ts";
import * as bolt from "../../src/storage/bolt/exports.ts";
import * as snap from "../../src/storage/snap/exports.ts";
import * as wal from "../../src/storage/wal/exports.ts";

const { disk, clock, log } = nodePlatform({ log: { level: "error" } });
/** Each call fails before it uses this path. */
const PATH = "/nonexistent/walnut";
const ignore = (): void => undefined;

const raftConfig = (id: bigint) => ({
  id,
  storage: new raft.MemoryStorage(),
  electionTicks: 10,
  heartbeatTicks: 1,
  maxSizePerMessage: 1e6,
  maxInflightMessages: 256,
});
const change = {
  id: 1n,
  type: raft.ConfChangeType.addNode,
  nodeId: 2n,
  context: new Uint8Array(0),
};
const grpcOptions = { ...grpc.GRPC_SERVER_DEFAULTS, messageBytesMax: 1_000 };
const grpcDependencies = { clock, handlers: {}, mapError: ignore };
const listener = Object.fromEntries(
  ["onRequest", "onData", "onTrailers", "onReset", "onDrain", "onPing", "onPong"].map((name) => [
    name,
    ignore,
  ]),
);

const CALLS: readonly (readonly [
  title: string,
  required: object,
  call: (given: never) => unknown,
])[] = [
  ["RawNode", raftConfig(1n), (given) => new raft.RawNode(given)],
  [
    "proposeConfChange",
    change,
    (given) => new raft.RawNode(raftConfig(1n)).proposeConfChange(given),
  ],
  [
    "createWal",
    { clock, log },
    (given: object) => wal.createWal({ disk, ...given } as never, PATH, new Uint8Array(0)),
  ],
  ["openWal", { clock, log }, (given: object) => wal.openWal({ disk, ...given } as never, PATH)],
  [
    "repairWal",
    { clock, log },
    (given: object) => wal.repairWal({ disk, ...given } as never, PATH),
  ],
  ["readWal", { clock }, (given: object) => wal.readWal({ disk, ...given } as never, PATH)],
  ["verifyWal", { clock }, (given: object) => wal.verifyWal({ disk, ...given } as never, PATH)],
  ["SnapshotStore", { disk, log }, (given) => new snap.SnapshotStore(given, PATH)],
  ["openBolt", { disk, clock, log }, (given) => bolt.openBolt(given, PATH)],
  ["checkBolt", { disk, clock }, (given) => bolt.checkBolt(given, PATH)],
  [
    "the options of GrpcServer",
    grpcOptions,
    (given) => new grpc.GrpcServer(given, grpcDependencies as never),
  ],
  [
    "the dependencies of GrpcServer",
    grpcDependencies,
    (given) => new grpc.GrpcServer(grpcOptions, given),
  ],
  ["HttpServer", { clock, table: {} }, (given) => new grpc.HttpServer({ bodyBytesMax: 1 }, given)],
  [
    "the limits of Http2Connection",
    http2.HTTP2_LIMITS,
    (given) => new http2.Http2Connection(given, listener as never, 0),
  ],
  [
    "the listener of Http2Connection",
    listener,
    (given) => new http2.Http2Connection(http2.HTTP2_LIMITS, given, 0),
  ],
];

for (const [title, required, call] of CALLS) {
  test(`${title} names each missing field`, async () => {
    for (const name of Object.keys(required)) {
      const given = { ...required, [name]: undefined };
      await assert.rejects(async () => call(given as never), new RegExp(`must have ${name}$`));
    }
  });
}

test("members without log, random and context get timeouts of their own", () => {
  const ticksUntilCampaign = (id: bigint): number => {
    const config = raftConfig(id);
    const node = new raft.RawNode(config);
    node.bootstrap([{ id }, { id: 100n }]);
    config.storage.append(node.ready().entries);
    node.advance();
    let ticks = 0;
    for (; !node.hasReady(); ticks++) node.tick();
    return ticks;
  };
  const timeouts = [1n, 2n, 3n, 4n, 5n, 6n].map(ticksUntilCampaign);
  assert.ok(timeouts.every((ticks) => ticks >= 10 && ticks < 20));
  assert.ok(new Set(timeouts).size >= 3, String(timeouts));
});
