/**
 * A member without consensus and disk, for tests of the API: a sorted list of keys with one
 * revision for each write. It keeps no history.
 */
import { type EtcdVersion, SERVERS } from "../../../base/versions/server.ts";
import { compareBytes } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { Member } from "../../../storage/membership/member.ts";
import { encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import {
  type CompactionRequest,
  type CompactionResponse,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type PutRequest,
  type PutResponse,
  RangeRequest,
  RangeResponse,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  type AlarmMember,
  type AlarmRequest,
  AlarmRequest_AlarmAction,
  type AlarmResponse,
  type DowngradeRequest,
  type DowngradeResponse,
  type HashKVRequest,
  type HashKVResponse,
  type HashResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { LeaseError } from "../../lease/leases.ts";
import type {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import type { EncodedKeyValues } from "../../../storage/mvcc/range/range-query.ts";
import type { StoredKeyValues } from "../../../storage/mvcc/range/key-value-reader.ts";
import type { GetRequest, SimpleRangeRequest } from "../../../base/proto/fast/get.ts";
import { AuthError } from "../../auth/errors.ts";
import type {
  AccessChecks,
  AuthCalls,
  CallContext,
  DatabaseStream,
  LeaseList,
  MembersResponse,
  EncodedRangePiece,
  EncodedRangeResponse,
  EncodedTxnResponse,
  Receiver,
} from "../../member/contract.ts";
import type { MemberServices } from "../../member/services.ts";
import type {
  WatchCreation,
  WatchStream,
  WatchStreamOptions,
  WatchStreamReceiver,
} from "../../member/watches/watch-contract.ts";
import { MemoryDisk } from "../../../base/platform/memory/disk.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import { RequestError } from "../../member/errors.ts";
import type { PeerVersions } from "../../../storage/membership/peer-transport.ts";

export class FakeMember implements MemberServices {
  readonly memberId = 0x8e9e05c52164694dn;
  readonly clusterId = 0xcdf818194e3a8c32n;
  readonly name = "default";
  /** Error of calls that require an administrator. */
  adminError: Error | undefined;
  /** All other calls are permitted. Authentication is disabled, so its calls fail. */
  readonly access: AccessChecks = {
    isEnabled: false,
    userOfToken: () => undefined,
    requireUser: () => Promise.resolve(),
    requireAdmin: () =>
      this.adminError === undefined ? Promise.resolve() : Promise.reject(this.adminError),
    requireRead: () => Promise.resolve(),
    requireLeaseWrite: () => Promise.resolve(),
    requireLeaseRead: () => Promise.resolve(),
    usesCommonNames: () => false,
    // oxlint-disable-next-line typescript/no-deprecated -- the interface requires it
  };
  readonly auth: AuthCalls = {
    authenticate: () => Promise.reject(new AuthError("AUTH_NOT_ENABLED", "authentication is off")),
    call: () => Promise.reject(new AuthError("AUTH_NOT_ENABLED", "authentication is off")),
  };
  readonly limits = { requestBytesMax: 1_572_864, txnOperationsMax: 128 };

  readonly leadership = { leader: this.memberId };
  readonly ownVersion: { version: EtcdVersion; report(): PeerVersions } = {
    version: "3.5",
    report: () => ({
      server: SERVERS[this.ownVersion.version].release,
      cluster: this.version ?? "not_decided",
    }),
  };
  readonly files: MemberServices["files"] = {
    disk: new MemoryDisk(),
    layout: layoutOf("/data"),
    outcomes: { flush: () => undefined, pendingWrites: undefined },
    appliedIndex: 0,
    logEnd: () => ({ sequence: 0, offset: 0, lastIndex: 0 }),
  };
  // It serves all other calls itself.
  readonly reads = this;
  readonly writes = this;
  readonly leases = this;
  readonly watches = this;
  readonly streams = this;
  readonly cluster = this;
  readonly maintenance = this;
  readonly hasSeenWrongSum = false;
  readonly hasSeenDamagedPage = false;
  readonly requests = this;

  /** Error of the next call. */
  failWith: Error | undefined;
  learner = false;
  version: string | undefined = "3.5.0";
  others: Member[] = [];
  raised: AlarmMember[] = [];
  database = new Uint8Array(100_000).fill(7);
  /** The TTLs of the leases, by ID. */
  readonly ttls = new Map<bigint, number>();
  openStreams = 0;
  loseLeader: () => void = () => undefined;
  readonly contexts: CallContext[] = [];
  readonly #expiring: Receiver<number>[] = [];

  #revision = 1;
  #keys: KeyValue[] = [];

  range(request: RangeRequest, context?: CallContext): Promise<RangeResponse> {
    return this.#answer(context, () => this.#range(request));
  }

  async readRange(request: RangeRequest, context?: CallContext): Promise<EncodedRangeResponse> {
    return packed(await this.range(request, context));
  }

  async readTxn(request: TxnRequest, context?: CallContext): Promise<EncodedTxnResponse> {
    const { header, succeeded, responses } = await this.txn(request, context);
    const ranges = responses.map(({ response }) => packed(response!.value as RangeResponse));
    return { header: header!, succeeded, ranges };
  }

  async *rangeStream(request: RangeRequest, context?: CallContext): AsyncGenerator<RangeResponse> {
    const { header, kvs, more, count } = await this.range(request, context);
    for (const kv of kvs) yield { header: undefined, kvs: [kv], more: false, count: 0 };
    yield { header, kvs: [], more, count };
  }

  async *readRangeStream(
    request: RangeRequest,
    context?: CallContext,
  ): AsyncGenerator<EncodedRangePiece> {
    for await (const piece of this.rangeStream(request, context)) {
      yield { ...packed(piece), header: piece.header };
    }
  }

  sendingBytes(): number {
    return 0;
  }

  put(request: PutRequest, context?: CallContext): Promise<PutResponse> {
    return this.#answer(context, () => this.#put(request, ++this.#revision));
  }

  putWithCallback(
    request: PutRequest,
    receiver: Receiver<PutResponse>,
    context?: CallContext,
  ): void {
    this.put(request, context).then(
      (response) => receiver.resolve(response),
      (error: unknown) => receiver.reject(error),
    );
  }

  getWithCallback(
    request: GetRequest,
    receiver: Receiver<Uint8Array | undefined>,
    context?: CallContext,
  ): void {
    const { bytes, keyStart, keyEnd, serializable } = request;
    this.range(
      RangeRequest.fromPartial({ key: bytes.slice(keyStart, keyEnd), serializable }),
      context,
    ).then(
      ({ kvs }) => receiver.resolve(kvs[0] && encodeKeyValue(kvs[0])),
      (error: unknown) => receiver.reject(error),
    );
  }

  /** Reports more than two pairs as too many. */
  rangeWithCallback(
    { key, rangeEnd, limit, serializable }: SimpleRangeRequest,
    receiver: Receiver<StoredKeyValues | undefined>,
    context?: CallContext,
  ): void {
    const [low, high] = [Buffer.from(key, "latin1"), Buffer.from(rangeEnd, "latin1")];
    this.range(
      RangeRequest.fromPartial({ key: low, rangeEnd: high, limit, serializable }),
      context,
    ).then(
      ({ kvs, count }) =>
        receiver.resolve(
          kvs.length > 2 ? undefined : { keyValues: kvs.map((kv) => encodeKeyValue(kv)), count },
        ),
      (error: unknown) => receiver.reject(error),
    );
  }

  deleteRange(request: DeleteRangeRequest, context?: CallContext): Promise<DeleteRangeResponse> {
    return this.#answer(context, () => this.#delete(request));
  }

  txnWithCallback(
    request: TxnRequest,
    _encoded: Uint8Array,
    receiver: Receiver<TxnResponse>,
    context?: CallContext,
  ): void {
    this.txn(request, context).then(
      (response) => receiver.resolve(response),
      (error: unknown) => receiver.reject(error),
    );
  }

  /** Comparisons always succeed. */
  txn(request: TxnRequest, context?: CallContext): Promise<TxnResponse> {
    return this.#answer(context, () => {
      const responses = request.success.map(({ request: operation }): ResponseOp => {
        switch (operation?.$case) {
          case "requestRange":
            return { response: { $case: "responseRange", value: this.#range(operation.value) } };
          case "requestPut":
            return {
              response: {
                $case: "responsePut",
                value: this.#put(operation.value, ++this.#revision),
              },
            };
          case "requestDeleteRange":
            return {
              response: { $case: "responseDeleteRange", value: this.#delete(operation.value) },
            };
          default:
            return { response: undefined };
        }
      });
      return { header: this.header(), succeeded: true, responses };
    });
  }

  /** The streams that were opened. */
  readonly opened: FakeWatch[] = [];

  open(receiver: WatchStreamReceiver, options: WatchStreamOptions): WatchStream {
    const watch = new FakeWatch(receiver, options);
    this.opened.push(watch);
    return watch;
  }

  compact(_request: CompactionRequest, context?: CallContext): Promise<CompactionResponse> {
    return this.#answer(context, () => ({ header: this.header() }));
  }

  leaseGrant({ ID, TTL }: LeaseGrantRequest, context?: CallContext): Promise<LeaseGrantResponse> {
    return this.#answer(context, () => {
      this.ttls.set(ID, TTL);
      return { header: this.header(), ID, TTL, error: "" };
    });
  }

  leaseRevoke({ ID }: LeaseRevokeRequest, context?: CallContext): Promise<LeaseRevokeResponse> {
    return this.#answer(context, () => {
      if (!this.ttls.delete(ID)) throw new LeaseError("LEASE_NOT_FOUND", `no lease ${ID}`);
      return { header: this.header() };
    });
  }

  /** A TTL of 0 means that the lease has expired: renewals wait until `expire`. */
  leaseKeepAliveWithCallback(id: bigint, receiver: Receiver<number>, context?: CallContext): void {
    if (context !== undefined) this.contexts.push(context);
    if (this.failWith !== undefined) throw this.failWith;
    const ttl = this.ttls.get(id);
    if (ttl === 0) this.#expiring.push(receiver);
    else if (ttl === undefined) {
      receiver.reject(new LeaseError("LEASE_NOT_FOUND", `no lease ${id}`));
    } else receiver.resolve(ttl);
  }

  add(requiresLeader: boolean, end: (error: unknown) => void): () => void {
    if (requiresLeader) {
      this.loseLeader = () => end(new RequestError("SERVER_NO_LEADER", "no leader"));
    }
    this.openStreams++;
    return () => {
      this.openStreams--;
    };
  }

  expire(): void {
    for (const receiver of this.#expiring.splice(0)) {
      receiver.reject(new LeaseError("LEASE_NOT_FOUND", "it expired"));
    }
  }

  leaseTimeToLive(
    { ID, keys }: LeaseTimeToLiveRequest,
    context?: CallContext,
  ): Promise<LeaseTimeToLiveResponse> {
    return this.#answer(context, () => {
      const ttl = this.ttls.get(ID);
      if (ttl === undefined) return { header: this.header(), ID, TTL: -1, grantedTTL: 0, keys: [] };
      const attached = this.#keys.filter(({ lease }) => keys && lease === ID).map(({ key }) => key);
      return { header: this.header(), ID, TTL: ttl - 1, grantedTTL: ttl, keys: attached };
    });
  }

  leaseLeases(): Promise<LeaseList> {
    return this.#answer(undefined, () => ({
      header: this.header(),
      ids: BigInt64Array.from(this.ttls.keys()),
    }));
  }

  alarm(request: AlarmRequest, context?: CallContext): Promise<AlarmResponse> {
    return this.#answer(context, () => {
      const alarms = this.raised;
      if (request.action === AlarmRequest_AlarmAction.DEACTIVATE) this.raised = [];
      return { header: this.header(), alarms };
    });
  }

  status(): StatusResponse {
    return StatusResponse.create({
      header: this.header(),
      version: "3.5.30",
      dbSize: 20_480,
      leader: this.leadership.leader,
    });
  }

  downgrade({ version }: DowngradeRequest): Promise<DowngradeResponse> {
    return this.#answer(undefined, () => ({ header: this.header(), version }));
  }

  hash(): Promise<HashResponse> {
    return this.#answer(undefined, () => ({ header: this.header(), hash: 1 }));
  }

  hashKv({ revision }: HashKVRequest): Promise<HashKVResponse> {
    const answer = { header: this.header(), hash: 7, compactRevision: -1, hashRevision: revision };
    return this.#answer(undefined, () => answer);
  }

  defragment(): Promise<void> {
    return this.#answer(undefined, () => undefined);
  }

  snapshot(): Promise<DatabaseStream> {
    const { database } = this;
    return this.#answer(undefined, () => ({
      totalBytes: database.length,
      chunks: (async function* () {
        await Promise.resolve();
        yield database.subarray(0, 40_000);
        yield database.subarray(40_000);
      })(),
    }));
  }

  memberList(_linearizable: boolean, context?: CallContext): Promise<MembersResponse> {
    return this.#answer(context, () => this.#members());
  }

  memberAdd(
    { peerUrls, isLearner }: { readonly peerUrls: readonly string[]; readonly isLearner: boolean },
    context?: CallContext,
  ): Promise<MembersResponse & { member: Member }> {
    return this.#answer(context, () => {
      const member: Member = { id: 2n, name: "", peerUrls, clientUrls: [], isLearner };
      this.others.push(member);
      return { ...this.#members(), member };
    });
  }

  memberRemove(id: bigint, context?: CallContext): Promise<MembersResponse> {
    return this.#answer(context, () => {
      this.others = this.others.filter((member) => member.id !== id);
      return this.#members();
    });
  }

  memberUpdate(
    id: bigint,
    peerUrls: readonly string[],
    context?: CallContext,
  ): Promise<MembersResponse> {
    return this.#answer(context, () => this.#change(id, { peerUrls }));
  }

  memberPromote(id: bigint, context?: CallContext): Promise<MembersResponse> {
    return this.#answer(context, () => this.#change(id, { isLearner: false }));
  }

  #change(id: bigint, fields: Partial<Member>): MembersResponse {
    this.others = this.others.map((member) =>
      member.id === id ? { ...member, ...fields } : member,
    );
    return this.#members();
  }

  #members(): MembersResponse {
    const own: Member = {
      id: this.memberId,
      name: this.name,
      peerUrls: ["http://localhost:2380"],
      clientUrls: ["http://localhost:2379"],
      isLearner: this.learner,
    };
    return { header: { ...this.header(), revision: 0 }, members: [...this.others, own] };
  }

  moveLeader(target: bigint, context?: CallContext): Promise<void> {
    return this.#answer(context, () => {
      this.leadership.leader = target;
    });
  }

  header(): ResponseHeader {
    return {
      clusterId: this.clusterId,
      memberId: this.memberId,
      revision: this.#revision,
      raftTerm: 2,
    };
  }

  clusterVersion(): string | undefined {
    return this.version;
  }

  isLearner(): boolean {
    return this.learner;
  }

  alarms(): readonly AlarmMember[] {
    return this.raised;
  }

  probe(): Promise<void> {
    return this.#answer(undefined, () => undefined);
  }

  async #answer<T>(context: CallContext | undefined, run: () => T): Promise<T> {
    await Promise.resolve();
    if (context !== undefined) this.contexts.push(context);
    const { failWith } = this;
    this.failWith = undefined;
    if (failWith !== undefined) throw failWith;
    return run();
  }

  #within(key: Uint8Array, rangeEnd: Uint8Array): KeyValue[] {
    return this.#keys.filter((kv) => {
      if (rangeEnd.length === 0) return compareBytes(kv.key, key) === 0;
      const toTheEnd = rangeEnd.length === 1 && rangeEnd[0] === 0;
      return compareBytes(kv.key, key) >= 0 && (toTheEnd || compareBytes(kv.key, rangeEnd) < 0);
    });
  }

  #range(request: RangeRequest): RangeResponse {
    if (request.revision > this.#revision) throw new FutureRevision();
    const all = this.#within(request.key, request.rangeEnd);
    const limited = request.limit > 0 ? all.slice(0, request.limit) : all;
    const kvs = request.countOnly ? [] : limited;
    return { header: this.header(), kvs, more: limited.length < all.length, count: all.length };
  }

  #put(request: PutRequest, revision: number): PutResponse {
    const [old] = this.#within(request.key, new Uint8Array(0));
    const kv: KeyValue = {
      key: Uint8Array.from(request.key),
      createRevision: old?.createRevision ?? revision,
      modRevision: revision,
      version: (old?.version ?? 0) + 1,
      value: Uint8Array.from(request.value),
      lease: request.lease,
    };
    this.#keys = [...this.#keys.filter((other) => other !== old), kv].sort((a, b) =>
      latin1FromBytes(a.key) < latin1FromBytes(b.key) ? -1 : 1,
    );
    return { header: this.header(), prevKv: request.prevKv ? old : undefined };
  }

  #delete(request: DeleteRangeRequest): DeleteRangeResponse {
    const gone = this.#within(request.key, request.rangeEnd);
    this.#keys = this.#keys.filter((kv) => !gone.includes(kv));
    if (gone.length > 0) this.#revision++;
    return { header: this.header(), deleted: gone.length, prevKvs: request.prevKv ? gone : [] };
  }
}

/** A watch stream that does only what the test triggers. */
export class FakeWatch implements WatchStream {
  readonly receiver: WatchStreamReceiver;
  readonly options: WatchStreamOptions;
  readonly created: WatchCreation[] = [];
  /** The other calls, in order. */
  readonly calls: string[] = [];

  constructor(receiver: WatchStreamReceiver, options: WatchStreamOptions) {
    this.receiver = receiver;
    this.options = options;
  }

  keys(): string[] {
    return this.created.map(({ span }) => span.key);
  }

  create(request: WatchCreation): void {
    this.created.push(request);
    const notice = { revision: 7, watchId: this.created.length, created: true, canceled: false };
    this.receiver.onNotice({ ...notice, compactRevision: 0, rejection: undefined });
  }

  cancel(watchId: number): void {
    this.calls.push(`cancel ${watchId}`);
  }

  requestProgress(): void {
    this.calls.push("progress");
  }

  resume(): void {
    this.calls.push("resume");
  }

  /** There is no history. */
  reread(...[, , done]: Parameters<WatchStream["reread"]>): void {
    this.calls.push("reread");
    setImmediate(() => done(undefined));
  }

  close(): void {
    this.calls.push("close");
  }
}

/** Represents the store's own error: the API only uses the code. */
class FutureRevision extends RequestError {
  constructor() {
    super("SERVER_UNHEALTHY", "future revision");
    Object.assign(this, { code: "MVCC_FUTURE_REVISION" });
  }
}

function packed({ header, kvs, more, count }: RangeResponse): EncodedRangeResponse {
  const bytes = RangeResponse.encode(RangeResponse.fromPartial({ kvs })).finish();
  const keyValues: EncodedKeyValues = {
    length: kvs.length,
    bytes: bytes.length,
    parts: () => [bytes],
    *decode() {
      yield;
      return kvs;
    },
  };
  return { header: header!, keyValues, more, count };
}
