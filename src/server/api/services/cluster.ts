/**
 * etcd's Cluster service, which lists and changes the members. While authentication is enabled, any
 * user may list the members, and only root may change them.
 *
 * As in etcd, every response lists all members after the call, and its header has no revision.
 */
import type { Member } from "../../../storage/membership/member.ts";
import {
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  type Member as MemberMessage,
  MemberPromoteRequest,
  MemberPromoteResponse,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type { MembersResponse } from "../../member/contract.ts";
import { checkPeerUrls, checkUpdatedUrls } from "./checks.ts";
import { type HandlerEntry, type ServiceDependencies, unary } from "../request-handling.ts";

export function clusterHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const { member } = dependencies;

  const add = unary(dependencies, MemberAddRequest, MemberAddResponse, async (request, context) => {
    const peerUrls = checkPeerUrls(request.peerURLs);
    await member.access.requireAdmin(context);
    const { isLearner } = request;
    const response = await member.cluster.memberAdd({ peerUrls, isLearner }, context);
    return { ...toMembersMessage(response), member: toMemberMessage(response.member) };
  });

  const remove = unary(
    dependencies,
    MemberRemoveRequest,
    MemberRemoveResponse,
    async ({ ID }, context) => {
      await member.access.requireAdmin(context);
      return toMembersMessage(await member.cluster.memberRemove(ID, context));
    },
  );

  const update = unary(
    dependencies,
    MemberUpdateRequest,
    MemberUpdateResponse,
    async ({ ID, peerURLs }, context) => {
      await member.access.requireAdmin(context);
      const peerUrls = checkUpdatedUrls(peerURLs);
      return toMembersMessage(await member.cluster.memberUpdate(ID, peerUrls, context));
    },
  );

  const list = unary(
    dependencies,
    MemberListRequest,
    MemberListResponse,
    async ({ linearizable }, context) => {
      await member.access.requireUser(context);
      return toMembersMessage(await member.cluster.memberList(linearizable));
    },
  );

  const promote = unary(
    dependencies,
    MemberPromoteRequest,
    MemberPromoteResponse,
    async ({ ID }, context) => {
      await member.access.requireAdmin(context);
      return toMembersMessage(await member.cluster.memberPromote(ID, context));
    },
  );

  return [
    ["/etcdserverpb.Cluster/MemberAdd", add],
    ["/etcdserverpb.Cluster/MemberRemove", remove],
    ["/etcdserverpb.Cluster/MemberUpdate", update],
    ["/etcdserverpb.Cluster/MemberList", list],
    ["/etcdserverpb.Cluster/MemberPromote", promote],
  ];
}

/** Returns the two protobuf fields that all responses of this service have. */
function toMembersMessage(
  response: MembersResponse,
): Pick<MemberListResponse, "header" | "members"> {
  return { header: response.header, members: response.members.map(toMemberMessage) };
}

function toMemberMessage({ id, name, peerUrls, clientUrls, isLearner }: Member): MemberMessage {
  return { ID: id, name, peerURLs: [...peerUrls], clientURLs: [...clientUrls], isLearner };
}
