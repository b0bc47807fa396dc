import assert from "node:assert/strict";
import test from "node:test";
import { MemoryDisk } from "../../base/platform/memory/disk.ts";
import { ListResponse } from "../../base/proto/generated/walnutpb/log.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import { segmentName } from "../../storage/wal/segment-names.ts";
import { RemoteLog } from "./remote-log.ts";

const UNAVAILABLE = new RpcError(GrpcStatus.unavailable, "connection refused");

/** A member whose listings never wait. */
interface FakeMember {
  readonly firstIndex?: number;
  appliedIndex?: number;
  readonly isCutOff?: boolean;
  /** The error of each call. */
  readonly error?: RpcError;
}

function clientOf(member: FakeMember): Client {
  const { firstIndex = 1, isCutOff = false, error } = member;
  const listing = (): ListResponse =>
    ListResponse.create({
      header: { clusterId: 1n },
      appliedIndex: member.appliedIndex ?? 100,
      files: [{ name: `wal/${segmentName(1, firstIndex)}`, size: 8 }],
    });
  const client = {
    call: () => (error === undefined ? Promise.resolve(listing()) : Promise.reject(error)),
    memberList: (isLinearizable: boolean) =>
      isLinearizable && isCutOff ? Promise.reject(UNAVAILABLE) : Promise.resolve({ members: [] }),
    close: () => undefined,
  };
  return client as unknown as Client;
}

function open(members: Readonly<Record<string, FakeMember>>): Promise<RemoteLog> {
  return RemoteLog.open(Object.keys(members), {
    localDisk: new MemoryDisk(),
    temporaryDirectory: "/tmp",
    keepsCopies: false,
    callTimeoutMs: 1_000,
    openClient: (url) => clientOf(members[url]!),
  });
}

test("of the current members, the one whose log begins first is read", async () => {
  const log = await open({
    down: { error: UNAVAILABLE },
    cutOff: { firstIndex: 1, isCutOff: true },
    joined: { firstIndex: 90 },
    old: { firstIndex: 10 },
  });
  assert.deepEqual([log.endpoint, log.isCurrent], ["old", true]);
});

test("without a quorum, the member that has applied most is read", async () => {
  const log = await open({
    behind: { appliedIndex: 50, isCutOff: true },
    ahead: { appliedIndex: 60, isCutOff: true },
  });
  assert.deepEqual([log.endpoint, log.isCurrent], ["ahead", false]);
});

test("a server that does not serve its log is passed over, or else named", async () => {
  const etcd = { error: new RpcError(GrpcStatus.unimplemented, "unknown service walnutpb.Log") };
  assert.equal((await open({ etcd, walnut: {} })).endpoint, "walnut");
  await assert.rejects(open({ down: { error: UNAVAILABLE }, etcd }), {
    code: "LOG_NOT_SERVED",
    detail: /^etcd does not serve its log/,
  });
});

test("a follower stays with an idle cluster, and leaves a member that stands still", async () => {
  const other: FakeMember = { firstIndex: 10 };
  const { source } = await open({ stalled: {}, other });
  await source.waitForMore!();
  await source.waitForMore!();

  other.appliedIndex = 101;
  await source.waitForMore!();
  await assert.rejects(source.waitForMore!(), { code: "LOG_MEMBER_LOST", detail: /fallen behind/ });
});
