import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import * as grpc from "@grpc/grpc-js";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import { withEncodedKeys } from "../../../base/proto/fast/lease-keys.ts";
import { RequestError } from "../../member/errors.ts";
import type { FakeMember } from "../test-support/fake-member.ts";
import { apiFixture, metadataOf, same } from "../test-support/fixture.ts";

interface Fixture {
  readonly member: FakeMember;
  readonly call: (method: string, request?: Uint8Array) => Promise<Buffer>;
  readonly keepAlive: (metadata?: grpc.Metadata) => KeepAliveStream;
}

/** A client's stream of lease renewals. */
class KeepAliveStream {
  readonly #stream: grpc.ClientDuplexStream<Buffer, Buffer>;
  readonly answers: string[] = [];
  /** Status of the stream: "code text". */
  readonly ended: Promise<string>;
  #changed: () => void = () => undefined;

  constructor(client: grpc.Client, metadata = new grpc.Metadata()) {
    this.#stream = client.makeBidiStreamRequest(
      "/etcdserverpb.Lease/LeaseKeepAlive",
      same,
      same,
      metadata,
    );
    this.#stream.on("data", (bytes: Buffer) => {
      const { ID, TTL, header } = LeaseKeepAliveResponse.decode(bytes);
      this.answers.push(`${ID} ${TTL} at ${header!.revision}`);
      this.#changed();
    });
    this.#stream.on("error", () => undefined); // the status is used instead
    this.ended = new Promise((resolve) => {
      this.#stream.on("status", ({ code, details }: grpc.StatusObject) =>
        resolve(`${code} ${details}`.trim()),
      );
    });
  }

  send(...ids: bigint[]): void {
    for (const ID of ids) {
      this.#stream.write(Buffer.from(LeaseKeepAliveRequest.encode({ ID }).finish()));
    }
  }

  sendBytes(bytes: Uint8Array): void {
    this.#stream.write(Buffer.from(bytes));
  }

  end(): void {
    this.#stream.end();
  }

  async answered(count: number): Promise<string[]> {
    while (this.answers.length < count) {
      const changed = Promise.withResolvers<void>();
      this.#changed = changed.resolve;
      await changed.promise;
    }
    return this.answers;
  }
}

async function leaseFixture(t: TestContext): Promise<Fixture> {
  const { member, client } = await apiFixture(t);
  return {
    member,
    call: (method, request = new Uint8Array(0)) =>
      new Promise((resolve, reject) => {
        const path = `/etcdserverpb.Lease/${method}`;
        client.makeUnaryRequest(path, same, same, Buffer.from(request), (error, answer) => {
          if (error === null) resolve(answer!);
          else reject(new Error(`${error.code} ${error.details}`));
        });
      }),
    keepAlive: (metadata) => new KeepAliveStream(client, metadata),
  };
}

test("leases are granted, read, listed and revoked", async (t) => {
  const { call } = await leaseFixture(t);
  const grant = LeaseGrantRequest.encode({ ID: -7n, TTL: 60 }).finish();
  assert.equal(LeaseGrantResponse.decode(await call("LeaseGrant", grant)).TTL, 60);
  const timeToLive = LeaseTimeToLiveRequest.encode({ ID: -7n, keys: true }).finish();
  const answer = LeaseTimeToLiveResponse.decode(await call("LeaseTimeToLive", timeToLive));
  assert.deepEqual([answer.ID, answer.TTL, answer.grantedTTL], [-7n, 59, 60]);
  assert.deepEqual(LeaseLeasesResponse.decode(await call("LeaseLeases")).leases, [{ ID: -7n }]);
  const revoke = LeaseRevokeRequest.encode({ ID: -7n }).finish();
  await call("LeaseRevoke", revoke);
  await assert.rejects(call("LeaseRevoke", revoke), {
    message: "5 etcdserver: requested lease not found",
  });
  assert.equal(LeaseTimeToLiveResponse.decode(await call("LeaseTimeToLive", timeToLive)).TTL, -1);
});

test("each renewal on a stream gets a response; a missing lease has TTL 0", async (t) => {
  const { member, keepAlive } = await leaseFixture(t);
  member.ttls.set(1n, 10);
  member.ttls.set(2n, 20);
  const stream = keepAlive();
  stream.send(1n, 2n, 3n, 1n);
  assert.deepEqual(await stream.answered(4), ["1 10 at 1", "2 20 at 1", "3 0 at 1", "1 10 at 1"]);
  stream.end();
  assert.equal(await stream.ended, "0");
});

test("a renewal that waits for its lease to be revoked does not block others, and gets its response before the stream ends", async (t) => {
  const { member, keepAlive } = await leaseFixture(t);
  member.ttls.set(1n, 0);
  member.ttls.set(2n, 20);
  const stream = keepAlive();
  stream.send(1n, 2n);
  stream.end();
  assert.deepEqual(await stream.answered(1), ["2 20 at 1"]);
  member.expire();
  assert.equal(await stream.ended, "0");
  assert.deepEqual(stream.answers, ["2 20 at 1", "1 0 at 1"]);
});

test("a failed renewal ends the stream, and so does an invalid message", async (t) => {
  const { member, keepAlive } = await leaseFixture(t);
  const broken = keepAlive();
  broken.sendBytes(Uint8Array.of(0xff));
  assert.match(await broken.ended, /^13 grpc: error unmarshalling request/);
  member.failWith = new RequestError("SERVER_NOT_PRIMARY", "another member leads");
  const refused = keepAlive();
  refused.send(1n);
  assert.equal(await refused.ended, "2 not a primary lessor");
});

test("a stream with `hasleader` ends when the leader is lost; all streams are released", async (t) => {
  const { member, keepAlive } = await leaseFixture(t);
  member.ttls.set(1n, 10);
  const streams = [keepAlive(metadataOf({ hasleader: "true" })), keepAlive()];
  for (const stream of streams) {
    stream.send(1n);
    await stream.answered(1);
  }
  assert.equal(member.openStreams, 2);
  member.loseLeader();
  assert.equal(await streams[0]!.ended, "14 etcdserver: no leader");
  assert.equal(member.openStreams, 1);
  streams[1]!.end();
  assert.equal(await streams[1]!.ended, "0");
  assert.equal(member.openStreams, 0);
});

test("encoded keys of a lease are sent in the bytes of the generated codec", async (t) => {
  const { member, call } = await leaseFixture(t);
  const keys = Array.from({ length: 300 }, (_, i) => Buffer.from(`${i}`.padEnd(i % 300, "k")));
  const response = { header: member.header(), ID: 7n, TTL: 1, grantedTTL: 2, keys };
  const fields = LeaseTimeToLiveResponse.encode(LeaseTimeToLiveResponse.create({ keys })).finish();
  t.mock.method(member, "leaseTimeToLive", () =>
    Promise.resolve(withEncodedKeys({ ...response, keys: [] }, fields)),
  );
  const sent = await call(
    "LeaseTimeToLive",
    LeaseTimeToLiveRequest.encode({ ID: 7n, keys: true }).finish(),
  );
  assert.equal(Buffer.compare(sent, LeaseTimeToLiveResponse.encode(response).finish()), 0);
});
