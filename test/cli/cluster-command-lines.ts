/**
 * Command lines for a cluster of three, and how they are run: changes of members, leadership
 * transfer, `--cluster`, endpoints that are down.
 */
import assert from "node:assert/strict";
import type { ServerBinary } from "../support/binaries.ts";
import { Cluster, leaderOf } from "../support/cluster.ts";
import type { Message } from "../support/messages.ts";
import { peerUrl, type MemberConfig, type Server, type TestServers } from "../support/servers.ts";
import { versionsSettled } from "../support/versions.ts";
import {
  inAllFormats,
  line,
  normalized,
  type CommandLine,
  type CommandOutput,
} from "./command-lines.ts";

/** IDs of the members at present; arguments refer to them as {a}, {added}, {leader}, {follower}. */
type Ids = Readonly<Record<string, bigint>>;

const ALL = "--endpoints={all}";
/**
 * Without `protobuf`, which contains the raft term. Each add has other URLs: the ID of a member is
 * computed from them and the current second.
 */
const addInAllFormats = ["simple", "json", "fields", "table"].flatMap((format, at) => [
  line(
    `member add d --peer-urls=http://127.0.0.1:${2 * at + 31},http://127.0.0.1:${2 * at + 30} -w ${format}`,
  ),
  line("member remove {added}"),
]);

const LINES: readonly CommandLine[] = [
  line("member add"),
  line("member add d e"),
  line("member add d http://127.0.0.1:9 HTTP://x"),
  line("member add d"),
  line("member add d --peer-urls=~"),
  line("member add d --peer-urls=127.0.0.1:9"),
  line("member add d --peer-urls=http://127.0.0.1:9/"),
  line("member add d --peer-urls={used-url}"),
  ...addInAllFormats,
  line("member add d_é --peer-urls=http://127.0.0.1:9,_http://127.0.0.1:8 --learner"),
  line("member list"),
  line("member list -w table"),
  line("member list -w json --hex"),
  line("member add e --learner=true --peer-urls=http://127.0.0.1:7"),
  line("member promote {added}"),
  line("member promote {a}"),
  line("member promote 7"),
  line("member promote"),
  line("member promote zz"),
  line("member update {added} --peer-urls=http://127.0.0.1:5"),
  line("member update {added} --peer-urls=http://127.0.0.1:6 -w json"),
  line("member update {added} --peer-urls=http://127.0.0.1:5 -w fields"),
  line("member update {added}"),
  line("member update {added} x"),
  line("member update {added} --peer-urls=nuts"),
  line("member update {added} --peer-urls={used-url}"),
  line("member update 7 --peer-urls=http://127.0.0.1:4"),
  line("member update"),
  line("member remove {added}"),
  line("member remove {added} x"),
  line("member remove 7"),
  line("member remove 0x7"),
  line("member remove 10000000000000000"),
  line("member remove"),
  line("move-leader"),
  line(`${ALL} move-leader {follower}`),
  line(`${ALL} move-leader {leader}`),
  line(`${ALL} move-leader {follower} -w json`),
  line(`${ALL} move-leader {follower} -w protobuf`),
  line(`${ALL} move-leader {follower} -w fields`),
  line(`${ALL} move-leader 7`),
  line(`${ALL} move-leader zz`),
  line(`--endpoints={follower-endpoint} move-leader {leader}`),
  line(`${ALL} put a 1`),
  line(`${ALL} get a`),
  ...inAllFormats("endpoint status --cluster"),
  ...inAllFormats("endpoint hashkv --cluster").filter(({ args }) => !args.includes("protobuf")),
  ...inAllFormats("endpoint health --cluster"),
  line(`${ALL} endpoint status`),
  line(`${ALL} endpoint hashkv --rev=2`),
  line(`${ALL} endpoint health`),
  line("defrag --cluster"),
  line(`${ALL} snapshot save x`),
];

/** After the last member was killed. */
const WITH_ONE_DOWN: readonly CommandLine[] = [
  line("--endpoints={down},{up} get a"),
  line("--endpoints={down},{up} put a 2"),
  line("--endpoints={down},{up} member list"),
  line("--endpoints={up} --command-timeout=1s endpoint status --cluster"),
  line("--endpoints={up} --command-timeout=1s endpoint hashkv --cluster"),
  line("--endpoints={up} --command-timeout=1s endpoint health --cluster"),
  line("--endpoints={up} --command-timeout=1s endpoint health --cluster -w json"),
  line("--endpoints={down} --command-timeout=300ms endpoint status --cluster"),
  line("--endpoints={down} --command-timeout=300ms move-leader 7"),
];

/** All lines, in the order of their outputs. */
export const CLUSTER_LINES: readonly CommandLine[] = [...LINES, ...WITH_ONE_DOWN];

type Command = (args: readonly string[], line: CommandLine) => Promise<CommandOutput>;

/** Starts a cluster, runs all lines and stops it. Returns the output of each line. */
export async function runOnCluster(
  testServers: TestServers,
  binary: ServerBinary,
  memberConfigs: readonly MemberConfig[],
  command: Command,
): Promise<string[]> {
  // Otherwise members can be added only after all voters have been connected for five seconds.
  const { members } = await Cluster.start(
    testServers,
    memberConfigs.map(() => binary),
    {
      memberConfigs,
      flags: ["--strict-reconfig-check=false"],
    },
  );
  const servers = members.map(({ server }) => server);
  await versionsSettled(servers);
  const outputs: string[] = [];
  for (const each of LINES) outputs.push(await runOne(servers, each, command));
  await servers.at(-1)!.kill();
  await leaderIdOf(servers.slice(0, -1));
  for (const each of WITH_ONE_DOWN) outputs.push(await runOne(servers, each, command));
  for (const server of servers.slice(0, -1)) await server.stop();
  return outputs;
}

async function runOne(
  servers: readonly Server[],
  each: CommandLine,
  command: Command,
): Promise<string> {
  const running = servers.filter((server) => server.running);
  const ids = await idsOf(running);
  const endpoints: Readonly<Record<string, string>> = {
    all: servers.map(({ address }) => address).join(","),
    up: servers[0]!.address,
    down: servers.at(-1)!.address,
    "used-url": peerUrl(servers[1]!.memberConfig),
    "follower-endpoint": await followerEndpoint(running, ids),
  };
  const args = each.args.map((word) =>
    word.replace(
      /\{([a-z-]+)\}/g,
      (_braced, name: string) => endpoints[name] ?? ids[name]!.toString(16),
    ),
  );
  const hasEndpoints = args.some((word) => word.startsWith("--endpoints"));
  const output = await command(
    hasEndpoints ? args : ["--endpoints", servers[0]!.address, ...args],
    each,
  );
  const text = normalized(output).replaceAll(`[${endpoints["follower-endpoint"]!}]`, "[FOLLOWER]");
  return masked(text, await idsOf(running), ids, args);
}

/** The IDs of the members by name; an added member is `added`. */
async function idsOf(servers: readonly Server[]): Promise<Ids> {
  const { members } = await servers[0]!.client.call("MemberList", { linearizable: true });
  const ids: Record<string, bigint> = {};
  for (const member of (members ?? []) as readonly Message[]) {
    ids[(member["name"] as string | undefined) || "added"] = BigInt(
      member["ID"] as bigint | number,
    );
  }
  ids["leader"] = await leaderIdOf(servers);
  ids["follower"] = [ids["a"]!, ids["b"]!].find((id) => id !== ids["leader"])!;
  return { added: 1n, ...ids };
}

/** Waits until all servers report the same running leader. */
async function leaderIdOf(servers: readonly Server[]): Promise<bigint> {
  return (await (await leaderOf(() => servers)).client.status()).memberId;
}

async function followerEndpoint(servers: readonly Server[], { leader }: Ids): Promise<string> {
  for (const { client, address } of servers) {
    const { header } = await client.call("Status", {});
    if (BigInt((header as Message)["member_id"] as bigint | number) !== leader) return address;
  }
  return assert.fail("every member leads");
}

/**
 * Masks what differs between runs: IDs and terms, the position of an added member in the list, and
 * the order in which endpoints answer a health check.
 */
function masked(text: string, after: Ids, before: Ids, args: readonly string[]): string {
  let plain = text;
  for (const id of [...Object.values(after), ...Object.values(before)].filter((id) => id > 100n)) {
    plain = plain.replaceAll(id.toString(16), "MEMBER").replaceAll(String(id), "MEMBER");
  }
  plain = plain
    .replace(/MEMBER( +added to cluster| +MEMBER)/g, "MEMBER$1")
    .replace(/"(raft_term|RaftTerm|raftTerm)" ?: ?\d+/g, '"$1":N')
    .replace(/ +(?=MEMBER)/g, " ")
    .replace(/\bMember +[0-9a-f]+ added/g, "Member MEMBER added") // the next command removes it
    .replace(/(true|false)(, | +\| +)(true|false)(, | +\| +)\d+(, | +\| +)N/g, "L$2$3$4T$5N")
    .replace(/(-|─){3,}/g, "---")
    .replace(/ {2,}/g, " ");
  if (!args.includes("health") && !args.includes("member")) return plain;
  return plain
    // Members are sorted by ID, which differs between runs.
    .replace(/(?<=\}),(?=\{)|(?<="members":\[)|(?<=\})(?=\]\})/g, "\n")
    .replace(/\| (http|MEMBER)/g, "\n| $1")
    .replace(/(?<=ETCD_INITIAL_CLUSTER=")[^"]*/, (list) => list.split(",").sort().join(","))
    .replace(/[[\]]/g, "")
    .split("\n")
    .sort()
    .join("\n");
}
