/** The commands of `member`, and `move-leader`, with etcdctl's output and errors. */
import { parsePeerUrls } from "../../../base/addresses/peer-urls.ts";
import type {
  MemberAddResponse,
  MemberPromoteResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import { maybeLeaderAmong } from "../../../client/members/find-leader.ts";
import { RpcError } from "../../../client/errors.ts";
import type { CommandContext, Run } from "../../command/command.ts";
import { badArguments, CommandFailure, ExitCode, rejectArguments } from "../../io/failure.ts";
import { openClient } from "../../connection/global-flags.ts";
import { parseHexId, quoteText } from "../../io/go-text.ts";
import { isSerializable } from "../keys/key-arguments.ts";
import { onlyArgument } from "../../command/only-argument.ts";

/** The flags of `member add` and `member update`. */
export interface MemberUrlOptions {
  readonly peerUrls?: string;
  readonly learner?: boolean;
}

export const memberList: Run<{ consistency: string }> = async (
  { client, printer },
  args,
  { consistency },
) => {
  rejectArguments(
    args,
    "member list command accepts no arguments: name the members with --endpoints",
  );
  printer.memberList(await client.memberList(!isSerializable(consistency)));
};

export const memberAdd: Run<MemberUrlOptions> = async (
  { io, client, printer },
  args,
  { peerUrls, learner },
) => {
  const [name] = args;
  if (name === undefined) {
    throw badArguments("member name not provided");
  }
  if (args.length > 1) {
    const urls = args.filter((word) => word.toLowerCase().startsWith("http"));
    const guesses = urls.map((url) => `, did you mean --peer-urls=${url}`);
    throw badArguments(`too many arguments${guesses.join("")}`);
  }

  const peerURLs = checkedPeerUrls(peerUrls);
  const response = await client.memberAdd({ peerURLs, isLearner: learner === true });
  printer.memberAdd(response);
  if (printer.format === "simple") io.out(`\n${startVariables(response, name, peerUrls ?? "")}`);
};

/** Returns the environment variables with which a member that was just added must be started. */
function startVariables(
  { member: added, members }: MemberAddResponse,
  name: string,
  peerUrls: string,
): string {
  const initialCluster = members.flatMap((member) => {
    // The cluster learns the name of the new member only when that member starts.
    const memberName = member.ID === added?.ID ? name : member.name;
    return member.peerURLs.map((url) => `${memberName}=${url}`);
  });
  return (
    `ETCD_NAME=${quoteForShell(name)}\n` +
    `ETCD_INITIAL_CLUSTER=${quoteForShell(initialCluster.join(","))}\n` +
    `ETCD_INITIAL_ADVERTISE_PEER_URLS=${quoteForShell(peerUrls)}\n` +
    `ETCD_INITIAL_CLUSTER_STATE="existing"\n`
  );
}

/**
 * Quotes the value of a variable. Scripts run the printed lines, and a shell expands `$` and
 * backquotes within double quotes, so these are escaped. systemd understands the same escapes.
 */
function quoteForShell(value: string): string {
  return quoteText(value).replace(/[$`]/g, "\\$&");
}

export const memberRemove: Run<object> = async ({ client, printer }, args) => {
  const id = parseMemberId(args);
  printer.memberRemove(id, await client.memberRemove(id));
};

export const memberUpdate: Run<Pick<MemberUrlOptions, "peerUrls">> = async (
  { client, printer },
  args,
  { peerUrls },
) => {
  const id = parseMemberId(args);
  printer.memberUpdate(
    id,
    await client.memberUpdate({ ID: id, peerURLs: checkedPeerUrls(peerUrls) }),
  );
};

export const memberPromote: Run<object> = async (context, args) => {
  const id = parseMemberId(args);
  context.printer.memberPromote(id, await promote(context, id));
};

/**
 * Promotes a learner. A follower forwards this request to the leader with the client's token, but
 * cannot forward a client's certificate. If that makes the request fail, it is sent again, to the
 * leader itself.
 */
async function promote(
  { globals, client }: CommandContext,
  id: bigint,
): Promise<MemberPromoteResponse> {
  try {
    return await client.memberPromote(id);
  } catch (error) {
    const isAnonymous =
      error instanceof RpcError && error.text === "etcdserver: user name is empty";
    if (!isAnonymous || globals.client.tls?.cert === undefined) throw error;

    const { header, members } = await client.memberList(false);
    const endpoints = [...globals.endpoints, ...members.flatMap(({ clientURLs }) => clientURLs)];
    const leader = await maybeLeaderAmong(client, endpoints, header?.clusterId);
    if (leader === undefined) {
      const advice =
        "only the leader accepts a certificate for this command, and it was not reached: add it to --endpoints";
      throw new CommandFailure(ExitCode.error, error.message, { cause: error, advice });
    }
    const leaderClient = openClient(globals, [leader]);
    return leaderClient.memberPromote(id).finally(() => leaderClient.close());
  }
}

/**
 * Transfers the leadership. Only the leader accepts the request, so the leader must be among the
 * endpoints.
 */
export const moveLeader: Run<object> = async ({ globals, client, printer }, args) => {
  const text = onlyArgument(args, "move-leader command needs 1 argument");
  const target = parseHexId(text);
  if (typeof target === "string") throw badArguments(target);

  for (const endpoint of globals.endpoints) {
    const { header, leader } = await client.status(endpoint);
    if (leader !== header?.memberId) continue;
    printer.moveLeader(leader, target, await client.moveLeader(endpoint, target));
    return;
  }

  const detail = `no leader endpoint given at [${globals.endpoints.join(" ")}]`;
  const advice =
    "add the leader to --endpoints: `walnut endpoint status --cluster` shows which member it is";
  throw new CommandFailure(ExitCode.badArguments, detail, { advice });
};

function parseMemberId(args: readonly string[]): bigint {
  const text = onlyArgument(args, "member ID is not provided");
  const id = parseHexId(text);
  if (typeof id === "bigint") return id;
  throw badArguments(`bad member ID arg (${id}), expecting ID in Hex`);
}

/**
 * Splits the value of `--peer-urls`, and checks the URLs before they are sent, as etcd's client
 * does.
 */
function checkedPeerUrls(text: string | undefined): string[] {
  if (text === undefined || text === "") {
    throw badArguments("member peer urls not provided");
  }
  const urls = text.split(",");
  const parsed = parsePeerUrls(urls);
  if ("fault" in parsed) throw new CommandFailure(ExitCode.error, parsed.fault);
  return urls;
}
