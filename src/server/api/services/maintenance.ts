/**
 * The Maintenance service. The member does the work. The handlers check the caller's permission and
 * the request, in etcd's order.
 *
 * While authentication is enabled, every method needs the role root, with two exceptions: any user
 * may list the alarms, and since etcd 3.6 any user may call Status. A learner serves only Status
 * and Snapshot.
 */
import type { Handler } from "../../../net/grpc/handler.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import {
  AlarmRequest,
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmResponse,
  DefragmentRequest,
  DefragmentResponse,
  DowngradeRequest,
  DowngradeRequest_DowngradeAction as DowngradeAction,
  DowngradeResponse,
  HashKVRequest,
  HashKVResponse,
  HashRequest,
  HashResponse,
  MoveLeaderRequest,
  MoveLeaderResponse,
  SnapshotRequest,
  StatusRequest,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { rethrowUnreported } from "../../auth/errors.ts";
import type { CallContext } from "../../member/contract.ts";
import type { MemberServices } from "../../member/services.ts";
import { clusterBehaviour } from "../../../base/versions/cluster.ts";
import { checkAlarm } from "./checks.ts";
import { ApiError, withoutAuthStatus } from "../errors.ts";
import {
  behaviourOf,
  checkCall,
  contextOf,
  decodeRequest,
  type HandlerEntry,
  type ServiceDependencies,
  unary,
} from "../request-handling.ts";
import { ServingState } from "../serving-state.ts";
import { SNAPSHOT_CHUNK_BYTES, snapshotMessages } from "./snapshot-messages.ts";

export function maintenanceHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  return [
    ["/etcdserverpb.Maintenance/Status", statusHandler(dependencies)],
    ["/etcdserverpb.Maintenance/Hash", hashHandler(dependencies)],
    ["/etcdserverpb.Maintenance/HashKV", hashKvHandler(dependencies)],
    ["/etcdserverpb.Maintenance/Alarm", alarmHandler(dependencies)],
    ["/etcdserverpb.Maintenance/Downgrade", downgradeHandler(dependencies)],
    ["/etcdserverpb.Maintenance/Defragment", defragmentHandler(dependencies)],
    ["/etcdserverpb.Maintenance/MoveLeader", moveLeaderHandler(dependencies)],
    ["/etcdserverpb.Maintenance/Snapshot", snapshotHandler(dependencies)],
  ];
}

function statusHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  const serve = async (_request: StatusRequest, context: CallContext): Promise<StatusResponse> => {
    if (behaviourOf(member).statusCaller === "root") {
      // Clients ask for the status by themselves, to find a working member.
      await member.access.requireAdmin(context).catch(rethrowUnreported);
    } else {
      await member.access.requireUser(context);
    }
    return member.maintenance.status();
  };
  const isServedByLearner = (): boolean => true;
  return unary(dependencies, StatusRequest, StatusResponse, serve, isServedByLearner);
}

function hashHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return unary(dependencies, HashRequest, HashResponse, async (_request, context) => {
    await requireDatabaseAdmin(member, context);
    return member.maintenance.hash();
  });
}

function hashKvHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return unary(dependencies, HashKVRequest, HashKVResponse, async (request, context) => {
    await requireDatabaseAdmin(member, context);
    return member.maintenance.hashKv(request);
  });
}

function alarmHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return unary(dependencies, AlarmRequest, AlarmResponse, async (request, context) => {
    if (request.action === AlarmAction.GET) {
      await member.access.requireUser(context);
    } else {
      await member.access.requireAdmin(context);
    }
    checkAlarm(request);
    return member.maintenance.alarm(request, context);
  });
}

function downgradeHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return unary(dependencies, DowngradeRequest, DowngradeResponse, async (request, context) => {
    await member.access.requireAdmin(context);
    const { action } = request;
    const isKnownAction = action >= DowngradeAction.VALIDATE && action <= DowngradeAction.CANCEL;
    if (!isKnownAction) throw new ApiError("API_UNKNOWN_METHOD", `downgrade action ${action}`);
    return member.cluster.downgrade(request, context);
  });
}

function defragmentHandler(dependencies: ServiceDependencies): Handler {
  const { member, serving = new ServingState() } = dependencies;
  return unary(dependencies, DefragmentRequest, DefragmentResponse, async (_request, context) => {
    await requireDatabaseAdmin(member, context);
    await serving.whileDefragmenting(() => member.maintenance.defragment());
    // etcd's response has no header.
    return { header: undefined };
  });
}

/**
 * The handler checks that this member leads, and that the target is a voter. The member checks both
 * again when it acts, because the cluster may have changed by then.
 */
function moveLeaderHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return unary(dependencies, MoveLeaderRequest, MoveLeaderResponse, async (request, context) => {
    const { targetID: targetId } = request;
    await member.access.requireAdmin(context);
    if (member.leadership.leader !== member.memberId) {
      throw new ApiError("SERVER_NOT_LEADER", "this member does not lead");
    }

    const { members } = await member.cluster.memberList(false);
    const isVoter = members.some(({ id, isLearner }) => id === targetId && !isLearner);
    if (!isVoter) {
      throw new ApiError("API_BAD_TRANSFEREE", `${memberIdText(targetId)} is not a voting member`);
    }

    if (targetId !== member.memberId) await member.cluster.moveLeader(targetId);
    // etcd's response has no header.
    return { header: undefined };
  });
}

function snapshotHandler(dependencies: ServiceDependencies): Handler {
  return {
    kind: "serverStreaming",
    hasLargeAnswers: true,
    handle: (bytes, call) => {
      // The request has no fields. It is decoded only to reject malformed bytes.
      decodeRequest(SnapshotRequest, bytes);
      checkCall(dependencies, call, "stream", true);
      return streamSnapshot(dependencies, contextOf(call));
    },
  };
}

/** Checks the caller's permission, and yields the messages of a snapshot of `db`. */
async function* streamSnapshot(
  { member, clock }: ServiceDependencies,
  context: CallContext,
): AsyncGenerator<Uint8Array> {
  await requireDatabaseAdmin(member, context);
  const version = behaviourOf(member).snapshotHasVersion ? storageVersionOf(member) : "";
  const database = await member.maintenance.snapshot(new Uint8Array(SNAPSHOT_CHUNK_BYTES));
  yield* snapshotMessages(database, version, clock);
}

/** Returns the storage version of `db`. It is empty for the format of etcd 3.5, which has none. */
function storageVersionOf(member: MemberServices): string {
  const version = member.cluster.clusterVersion();
  if (version === undefined) return "";
  return clusterBehaviour(version).storesStorageVersion ? version : "";
}

/**
 * Requires the role root for Hash, HashKV, Defragment and Snapshot. etcd 3.5 rejects a caller of
 * these methods with the status UNKNOWN and another text than usual.
 */
async function requireDatabaseAdmin(member: MemberServices, context: CallContext): Promise<void> {
  try {
    await member.access.requireAdmin(context);
  } catch (error) {
    throw behaviourOf(member).maintenanceHasAuthStatus ? error : withoutAuthStatus(error);
  }
}
