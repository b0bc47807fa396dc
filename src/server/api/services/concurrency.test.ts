import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type * as grpc from "@grpc/grpc-js";
import { until } from "../../../base/test-support/until.ts";
import { AuthError } from "../../auth/errors.ts";
import { PutRequest, RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import * as v3electionpb from "../../../base/proto/generated/v3electionpb/election.ts";
import * as v3lockpb from "../../../base/proto/generated/v3lockpb/lock.ts";
import { RequestError } from "../../member/errors.ts";
import type { FakeMember } from "../test-support/fake-member.ts";
import { apiFixture, metadataOf, same } from "../test-support/fixture.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");
const LOCK = "/v3lockpb.Lock/Lock";
const OBSERVE = "/v3electionpb.Election/Observe";

interface StartedCall {
  readonly answer: Promise<Buffer>;
  /** "code text" of the failure. */
  readonly failure: Promise<string>;
  readonly cancel: () => void;
}

interface Fixture {
  readonly member: FakeMember;
  readonly start: (
    path: string,
    request?: Uint8Array,
    fields?: Record<string, string>,
  ) => StartedCall;
  readonly observe: (fields?: Record<string, string>) => grpc.ClientReadableStream<Buffer>;
}

async function concurrencyFixture(t: TestContext): Promise<Fixture> {
  const { member, client } = await apiFixture(t);
  return {
    member,
    start: (path, request = new Uint8Array(0), fields = {}) => {
      let cancel = (): void => undefined;
      const answer = new Promise<Buffer>((resolve, reject) => {
        const call = client.makeUnaryRequest(
          path,
          same,
          same,
          Buffer.from(request),
          metadataOf(fields),
          (error, answer) => {
            if (error === null) resolve(answer!);
            else reject(error);
          },
        );
        cancel = () => call.cancel();
      });
      const failure = answer.then(
        () => "answered",
        ({ code, details }: grpc.ServiceError) => `${code} ${details}`,
      );
      return { answer, failure, cancel: () => cancel() };
    },
    observe: (fields = {}) => {
      const request = Buffer.from(v3electionpb.LeaderRequest.encode({ name: bytes("e") }).finish());
      return client.makeServerStreamRequest(OBSERVE, same, same, request, metadataOf(fields));
    },
  };
}

const lock = (name: string, lease: bigint): Uint8Array =>
  v3lockpb.LockRequest.encode({ name: bytes(name), lease }).finish();

/** "code text" of a stream's status. */
const endOf = (stream: grpc.ClientReadableStream<Buffer>): Promise<string> =>
  new Promise((resolve) => {
    stream.on("error", () => undefined); // the status is used instead
    stream.on("status", ({ code, details }: grpc.StatusObject) =>
      resolve(`${code} ${details}`.trim()),
    );
  });

/**
 * Puts a key that sorts before those of the test: the fake member orders keys by name, not by
 * revision.
 */
const putBefore = (member: FakeMember, key: string): Promise<unknown> =>
  member.put({ ...PutRequest.create(), key: bytes(key), value: bytes("v") });

test("a free lock returns its key and the member's header", async (t) => {
  const { start, member } = await concurrencyFixture(t);
  const { header, key } = v3lockpb.LockResponse.decode(
    await start(LOCK, lock("l", 0x1234n)).answer,
  );
  assert.equal(Buffer.from(key).toString(), "l/1234");
  assert.deepEqual(header, member.header());
  const unlock = v3lockpb.UnlockRequest.encode({ key }).finish();
  await start("/v3lockpb.Lock/Unlock", unlock).answer;
  assert.equal(await start("/v3lockpb.Lock/Unlock").failure, "2 etcdserver: key is not provided");
});

test("errors of the member get the status UNKNOWN and keep their text", async (t) => {
  const { start, member } = await concurrencyFixture(t);
  member.failWith = new AuthError("AUTH_PERMISSION_DENIED", "no permission");
  assert.equal(await start(LOCK, lock("l", 1n)).failure, "2 etcdserver: permission denied");
  member.failWith = new RequestError("SERVER_NO_SPACE", "full");
  assert.equal(
    await start(LOCK, lock("l", 1n)).failure,
    "2 etcdserver: mvcc: database space exceeded",
  );
  assert.equal(await start("/v3electionpb.Election/Leader").failure, "2 election: no leader");
  assert.equal(
    await start("/v3electionpb.Election/Resign").failure,
    '2 "leader" field must be provided',
  );
});

test("a learner rejects the calls, and so does a member without a leader if the client requires one", async (t) => {
  const { start, member, observe } = await concurrencyFixture(t);
  member.leadership.leader = 0n;
  assert.equal(
    await start(LOCK, lock("l", 1n), { hasleader: "true" }).failure,
    "14 etcdserver: no leader",
  );
  assert.equal(await endOf(observe({ hasleader: "true" })), "14 etcdserver: no leader");
  member.learner = true;
  assert.equal(
    await start(LOCK, lock("l", 1n)).failure,
    "14 etcdserver: rpc not supported for learner",
  );
  assert.equal(await endOf(observe()), "14 etcdserver: rpc not supported for learner");
});

test("a waiting lock ends when the member stops, its watch is rejected or its caller cancels; no key is left", async (t) => {
  const { start, member } = await concurrencyFixture(t);
  await putBefore(member, "l/0");
  const stopped = start(LOCK, lock("l", 1n));
  await until(() => member.opened.length === 1);
  member.opened[0]!.receiver.onEnd(new RequestError("SERVER_STOPPED", "the member is stopping"));
  assert.equal(await stopped.failure, "14 etcdserver: server stopped");

  const refused = start(LOCK, lock("l", 2n));
  await until(() => member.opened.length === 2);
  const rejection = new AuthError("AUTH_PERMISSION_DENIED", "permission revoked");
  const notice = {
    revision: 1,
    watchId: -1,
    created: true,
    canceled: true,
    compactRevision: 0,
    rejection,
  };
  member.opened[1]!.receiver.onNotice(notice);
  assert.equal(
    await refused.failure,
    "2 rpc error: code = PermissionDenied desc = etcdserver: permission denied",
  );

  const gone = start(LOCK, lock("l", 3n), { token: "of.another-user" });
  await until(() => member.opened.length === 3);
  assert.deepEqual(member.opened[2]!.created[0]!.span, { key: "l/0", end: undefined });
  const before = member.contexts.length;
  gone.cancel();
  assert.match(await gone.failure, /^1 /);
  await until(() => member.contexts.length > before);
  assert.equal(
    member.contexts.at(-1)!.token,
    "of.another-user",
    "the key is deleted with the caller's token",
  );
  const { kvs } = await member.range({
    ...RangeRequest.create(),
    key: bytes("\0"),
    rangeEnd: bytes("\0"),
  });
  assert.deepEqual(
    kvs.map(({ key }) => Buffer.from(key).toString()),
    ["l/0"],
  );
});

test("an observer gets the leader's value, and with `hasleader` its stream ends when the cluster has no leader", async (t) => {
  const { member, observe } = await concurrencyFixture(t);
  await putBefore(member, "e/1");
  const stream = observe({ hasleader: "true" });
  const ended = endOf(stream);
  const first = await new Promise<Buffer>((resolve) => void stream.once("data", resolve));
  const { header, kv } = v3electionpb.LeaderResponse.decode(first);
  assert.deepEqual([header, Buffer.from(kv!.value).toString()], [member.header(), "v"]);
  await until(() => member.opened.length === 1);
  assert.equal(member.opened[0]!.options.requiresLeader, true);
  member.opened[0]!.receiver.onEnd(new RequestError("SERVER_NO_LEADER", "no leader"));
  assert.equal(await ended, "14 etcdserver: no leader");
});

test("an observer without permission to read ends without an error, as in etcd", async (t) => {
  const { member, observe } = await concurrencyFixture(t);
  member.failWith = new AuthError("AUTH_PERMISSION_DENIED", "no permission");
  const stream = observe();
  stream.resume();
  assert.equal(await endOf(stream), "0");
});
