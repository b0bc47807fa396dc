/**
 * The gRPC handlers of the Lock and Election services. `server/concurrency/` has their logic.
 *
 * etcd implements these services with an internal client, which loses the status of an error. So
 * their errors have etcd's usual texts, but the status UNKNOWN. The exception is a member that
 * stops: etcd then only closes the connection, while these handlers also report UNAVAILABLE.
 */
import { CodedError } from "../../../base/errors.ts";
import { Elections, type Leadership } from "../../concurrency/elections.ts";
import { Locks } from "../../concurrency/locks.ts";
import type { MemberCalls } from "../../concurrency/requests.ts";
import type { Handler } from "../../../net/grpc/handler.ts";
import { GrpcError, GrpcStatus } from "../../../net/grpc/status.ts";
import {
  CampaignRequest,
  CampaignResponse,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from "../../../base/proto/generated/v3electionpb/election.ts";
import {
  LockRequest,
  LockResponse,
  UnlockRequest,
  UnlockResponse,
} from "../../../base/proto/generated/v3lockpb/lock.ts";
import type { AccessChecks, CallContext } from "../../member/contract.ts";
import type { MemberServices } from "../../member/services.ts";
import { checkDeleteRange, checkTxn } from "./checks.ts";
import { toClientError } from "../errors.ts";
import {
  behaviourOf,
  checkCall,
  type Codec,
  contextOf,
  decodeRequest,
  type HandlerEntry,
  requiresLeader,
  type ServiceDependencies,
  unary,
} from "../request-handling.ts";
import { cancelReasonOf } from "./watch-cancel-reasons.ts";

export function concurrencyHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const member = withValidatedWrites(dependencies.member);
  return [
    ...lockHandlers(dependencies, new Locks(member)),
    ...electionHandlers(dependencies, new Elections(member)),
  ];
}

function lockHandlers(dependencies: ServiceDependencies, locks: Locks): HandlerEntry[] {
  const lock = waitingUnary(dependencies, LockRequest, LockResponse, (request, context) =>
    locks.lock(request, context),
  );
  const unlock = waitingUnary(
    dependencies,
    UnlockRequest,
    UnlockResponse,
    async ({ key }, context) => {
      const { header } = await locks.unlock(key, context);
      return { header };
    },
  );
  return [
    ["/v3lockpb.Lock/Lock", lock],
    ["/v3lockpb.Lock/Unlock", unlock],
  ];
}

function electionHandlers(dependencies: ServiceDependencies, elections: Elections): HandlerEntry[] {
  const campaign = waitingUnary(
    dependencies,
    CampaignRequest,
    CampaignResponse,
    (request, context) => elections.campaign(request, context),
  );
  const proclaim = waitingUnary(
    dependencies,
    ProclaimRequest,
    ProclaimResponse,
    async (request, context) => {
      const header = await elections.proclaim(request.leader, request.value, context);
      return { header };
    },
  );
  const leader = waitingUnary(dependencies, LeaderRequest, LeaderResponse, ({ name }, context) =>
    elections.leader(name, context),
  );
  const resign = waitingUnary(
    dependencies,
    ResignRequest,
    ResignResponse,
    async (request, context) => {
      const header = await elections.resign(request.leader, context);
      return { header };
    },
  );
  return [
    ["/v3electionpb.Election/Campaign", campaign],
    ["/v3electionpb.Election/Proclaim", proclaim],
    ["/v3electionpb.Election/Leader", leader],
    ["/v3electionpb.Election/Resign", resign],
    ["/v3electionpb.Election/Observe", observeHandler(dependencies, elections)],
  ];
}

function observeHandler(dependencies: ServiceDependencies, elections: Elections): Handler {
  const { access } = dependencies.member;
  // A denial ends the stream without an error, so it must be passed to the log of denied calls
  // here.
  const onHiddenError = (error: unknown): void => access.denied?.onError(error);
  return {
    kind: "serverStreaming",
    handle: (bytes, call) => {
      // Copy the request, for the same reason as in `waitingUnary`.
      const { name } = decodeRequest(LeaderRequest, bytes.slice());
      checkCall(dependencies, call, "stream", false);
      const context = contextOf(call);
      const leaders = elections.observe(name, context, requiresLeader(call), onHiddenError);
      return leaderMessages(access, context, leaders);
    },
  };
}

/** Encodes the responses of Observe. The caller's token does not expire while the stream runs. */
async function* leaderMessages(
  access: AccessChecks,
  context: CallContext,
  leaders: AsyncIterable<Leadership>,
): AsyncGenerator<Uint8Array> {
  const releaseToken = access.hold?.(context);
  try {
    for await (const leadership of leaders) yield LeaderResponse.encode(leadership).finish();
  } finally {
    releaseToken?.();
  }
}

/**
 * Like `unary`, for a call of these services, which may wait for a long time and make further
 * requests afterwards. The caller's token does not expire during the call, and errors get the
 * status UNKNOWN.
 */
function waitingUnary<Request, Response>(
  dependencies: ServiceDependencies,
  requestCodec: Codec<Request>,
  responseCodec: Pick<Codec<Response>, "encode">,
  serve: (request: Request, context: CallContext) => Promise<Response>,
): Handler {
  const { access } = dependencies.member;
  const { handle } = unary(dependencies, requestCodec, responseCodec, async (request, context) => {
    const releaseToken = access.hold?.(context);
    try {
      return await serve(request, context);
    } catch (error) {
      throw withStatusUnknown(error);
    } finally {
      releaseToken?.();
    }
  });
  // The request is a view of a larger input buffer. Copy it, or the call would keep that buffer
  // alive.
  return { kind: "unary", handle: (bytes, call) => handle(bytes.slice(), call) };
}

/** Converts a coded error to the form in which etcd's Lock and Election services report it. */
function withStatusUnknown(thrown: unknown): unknown {
  if (!(thrown instanceof CodedError)) return thrown;
  switch (String(thrown.code)) {
    case "SERVER_STOPPED":
      return thrown;
    case "WATCH_REFUSED":
      return new GrpcError(GrpcStatus.unknown, cancelReasonOf(thrown.cause), { cause: thrown });
    default:
      return new GrpcError(GrpcStatus.unknown, toClientError(thrown).text, { cause: thrown });
  }
}

/** Wraps a member so that the writes of locks and elections are validated like a client's writes. */
function withValidatedWrites(member: MemberServices): MemberCalls {
  return {
    writes: {
      txn: async (request, context) => {
        checkTxn(request, member.limits.txnOperationsMax, behaviourOf(member));
        return member.writes.txn(request, context);
      },
      deleteRange: async (request, context) => {
        checkDeleteRange(request);
        return member.writes.deleteRange(request, context);
      },
    },
    reads: member.reads,
    leases: member.leases,
    watches: member.watches,
    requests: member.requests,
  };
}
