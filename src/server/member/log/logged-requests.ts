/**
 * Admits the requests that go through raft's log, such as puts, transactions and lease grants. It
 * is the counterpart of etcd's `processInternalRaftRequestOnce`.
 *
 * It encodes a request as the data of an entry, with a new request ID and the name of its user. It
 * rejects the request if it is too large, or if the member cannot accept it now, and otherwise
 * hands it to `Proposals`. The header of `ready-loop.ts` follows the entry from there.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { LOGGED_REQUEST_BYTES_MAX } from "../../../base/limits.ts";
import { EntryParts } from "../../../base/proto/entry-parts.ts";
import { certificateFieldSize } from "../../../base/proto/fast/entry-header.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { bigintOf, type RequestId } from "../../../base/proto/request-id.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { LocalIdentity } from "../../../storage/membership/peer-transport.ts";
import { ANONYMOUS, type Caller } from "../../auth/caller.ts";
import type { Access } from "../access/access.ts";
import type { CallContext, Receiver } from "../contract.ts";
import { RequestError } from "../errors.ts";
import type { RequestTimes } from "../keys/request-times.ts";
import type { Lifecycle } from "../lifecycle.ts";
import type { MemberOptions } from "../options.ts";
import { requestTypeOf } from "../tables/applied-requests.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import { encodeMembershipUpdate, type MembershipUpdate } from "./membership-requests.ts";
import type { ProposalResult, Proposals, Scope } from "./proposals.ts";
import type { RequestIds } from "./request-ids.ts";

/** A request whose fields all have their default values. */
const EMPTY_REQUEST = InternalRaftRequest.decode(EMPTY_BYTES);

export interface LoggedRequestsDependencies {
  readonly localIdentity: LocalIdentity;
  readonly options: Pick<
    MemberOptions,
    "requestBytesMax" | "applyBacklogMax" | "prioritizeRevocations"
  >;
  readonly membership: Membership;
  readonly lifecycle: Lifecycle;
  readonly currentTables: CurrentTables;
  readonly access: Access;
  readonly requestIds: RequestIds;
  readonly proposals: Proposals;
  readonly requestTimes: RequestTimes;
}

export class LoggedRequests {
  readonly #dependencies: LoggedRequestsDependencies;

  constructor(dependencies: LoggedRequestsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Proposes a request, and resolves when this member has applied its entry.
   *
   * @param fields the request. If its field `ID` is not 0, that field gets the new request ID, too.
   *   This second ID marks a compaction or a revocation that no client has asked for.
   * @param caller the user whose permissions are checked when the entry is applied
   * @param scope for whom the request is made. Every request of a client must pass its context.
   */
  async request(
    fields: Partial<InternalRaftRequest>,
    { username, revision }: Caller = ANONYMOUS,
    scope?: Scope,
  ): Promise<ProposalResult> {
    const isRevocation = fields.leaseRevoke !== undefined;
    this.assertAccepting(isRevocation);

    const id = this.#dependencies.requestIds.next();
    const context = typeof scope === "object" ? scope : undefined;
    const certificateName = username === "" ? this.certificateNameOf(context) : undefined;
    const request = {
      ...EMPTY_REQUEST,
      ...fields,
      header: { ID: bigintOf(id), username, authRevision: revision, certificateName },
    };
    if (request.ID !== 0n) request.ID = request.header.ID;
    const data = InternalRaftRequest.encode(request).finish();

    this.#assertNotTooLarge(data);
    return this.#propose(requestTypeOf(fields), id, data, scope);
  }

  /** Like `request`, for the user whom the credentials of a client's call identify. */
  requestOf(
    fields: Partial<InternalRaftRequest>,
    context: CallContext | undefined,
  ): Promise<ProposalResult> {
    return this.requestBy(this.#dependencies.access.callerOf(context), fields, context);
  }

  /** Like `request`, for a user whose identification may still be in progress. */
  async requestBy(
    caller: Caller | Promise<Caller>,
    fields: Partial<InternalRaftRequest>,
    context: CallContext | undefined,
  ): Promise<ProposalResult> {
    // A known caller is not awaited, so that its request is queued at once.
    const knownCaller = caller instanceof Promise ? await caller : caller;
    return this.request(fields, knownCaller, context);
  }

  /**
   * Returns the name that stands for the user in the entry of a call while authentication is off:
   * that in the client's verified certificate, if it has one.
   */
  certificateNameOf(context: CallContext | undefined): string | undefined {
    const name = context?.certificateName;
    const isNamed = name !== undefined && name !== "" && !this.#dependencies.access.isEnabled;
    return isNamed ? name : undefined;
  }

  /** Returns a new request ID, for an entry that is passed to `proposeWithCallback`. */
  nextId(): RequestId {
    return this.#dependencies.requestIds.next();
  }

  /**
   * Proposes an entry that the caller has encoded itself, and reports the result to `receiver`.
   * Puts and simple transactions take this path, because it needs no promise. The caller must have
   * called `assertAccepting`.
   *
   * @param type the request's name in metrics
   * @param id the request ID that is encoded in `data`
   */
  proposeWithCallback(
    type: string,
    id: RequestId,
    data: Uint8Array,
    receiver: Receiver<ProposalResult>,
    context: CallContext | undefined,
  ): void {
    const { proposals, requestTimes } = this.#dependencies;
    this.#assertNotTooLarge(data);
    proposals.proposeWithCallback(id, data, requestTimes.timeProposal(type, receiver), context);
  }

  /**
   * Proposes this member's attributes, or the cluster version. The limits for client requests do
   * not apply.
   */
  proposeMembershipUpdate(update: MembershipUpdate): Promise<unknown> {
    const { requestIds, membership } = this.#dependencies;
    const isPublication = update.kind === "attributes";
    const id = isPublication ? requestIds.nextForPublication() : requestIds.next();
    const data = encodeMembershipUpdate(bigintOf(id), update, membership.clusterVersion);

    if (isPublication) return this.#propose("ClusterMemberAttrSet", id, data, "any leader");
    return this.#propose("ClusterVersionSet", id, data, "this leader");
  }

  /**
   * Checks that the member accepts a new request.
   *
   * @param isRevocation whether the request revokes a lease; see `backlogLimit`
   * @throws RequestError if the member is not running, or has too many committed entries to apply
   */
  assertAccepting(isRevocation = false): void {
    const { lifecycle, currentTables, options } = this.#dependencies;
    lifecycle.assertRunning();

    const backlog = currentTables.commitIndex - currentTables.appliedIndex;
    const limit = backlogLimit(options, isRevocation);
    if (backlog > limit) {
      throw new RequestError(
        "SERVER_TOO_MANY_REQUESTS",
        `${backlog} committed entries are not applied yet, the limit is ${limit}`,
      );
    }
  }

  /** Returns the header for a response that is sent now. */
  header(): ResponseHeader {
    const { localIdentity, currentTables } = this.#dependencies;
    return {
      clusterId: localIdentity.clusterId,
      memberId: localIdentity.memberId,
      revision: currentTables.tables.store.revision,
      raftTerm: currentTables.appliedTerm,
    };
  }

  /**
   * Gives a response its complete header, and returns the response. If the store has put the
   * request's revision into the header, that revision stays.
   */
  withHeader<Response extends { header: ResponseHeader | undefined }>(
    response: Response,
  ): Response {
    const header = this.header();
    const revision = response.header?.revision ?? 0;
    if (revision !== 0) header.revision = revision;
    response.header = header;
    return response;
  }

  #propose(
    type: string,
    id: RequestId,
    data: Uint8Array,
    scope: Scope | undefined,
  ): Promise<ProposalResult> {
    const { proposals, requestTimes } = this.#dependencies;
    return new Promise((resolve, reject) => {
      proposals.proposeWithCallback(
        id,
        data,
        requestTimes.timeProposal(type, { resolve, reject }),
        scope,
      );
    });
  }

  #assertNotTooLarge(data: Uint8Array): void {
    const bytesMax = Math.min(this.#dependencies.options.requestBytesMax, LOGGED_REQUEST_BYTES_MAX);
    if (data.length <= bytesMax) return;
    // etcd's entries have no certificate's name, so the name must not make a request too large.
    const fitsWithoutName = data.length - certificateFieldBytesOf(data) <= bytesMax;
    if (fitsWithoutName && data.length <= LOGGED_REQUEST_BYTES_MAX) return;
    throw new RequestError("SERVER_REQUEST_TOO_LARGE", `${data.length} bytes, at most ${bytesMax}`);
  }
}

/** Returns how many bytes of an entry are the field `certificate_name`. */
function certificateFieldBytesOf(data: Uint8Array): number {
  const parts = new EntryParts();
  parts.read(data);
  const nameBytes = parts.certificateEnd - parts.certificateStart;
  return nameBytes === 0 ? 0 : certificateFieldSize(nameBytes);
}

/**
 * Returns how many committed entries may wait to be applied before a new request is rejected. With
 * `prioritizeRevocations`, the revocation of a lease is accepted up to twice the usual backlog.
 */
export function backlogLimit(
  options: Pick<MemberOptions, "applyBacklogMax" | "prioritizeRevocations">,
  isRevocation: boolean,
): number {
  const hasPriority = isRevocation && options.prioritizeRevocations;
  return hasPriority ? 2 * options.applyBacklogMax : options.applyBacklogMax;
}
