/**
 * Sends invalid and malicious requests to the peer port of a member of etcd 3.5 and of the server
 * under test, and compares the responses. Afterwards each cluster must serve requests and have the
 * same data and members as before, and its processes about as much memory and as many descriptors.
 *
 * The requests are in `hostile-table.ts`. The stricter table has no reference, because its requests
 * crash real etcd.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { asReference, type ServerBinary } from "../../support/binaries.ts";
import { idOf } from "../../support/client.ts";
import {
  all,
  Cluster,
  eventually,
  versionDecided,
  type ClusterMember,
} from "../../support/cluster.ts";
import type { Message } from "../../support/messages.ts";
import { freePort } from "../../support/ports.ts";
import { describeExit } from "../../support/running.ts";
import { TestServers } from "../../support/servers.ts";
import { describeReply, shoot, type Reply } from "./hostile-requests.ts";
import {
  hex,
  type ComparedRow,
  type Outcome,
  type StricterRow,
  type Target,
} from "./hostile-table.ts";

/** Headers that members read: a difference would affect an etcd. */
const HEADERS_READ = ["allow", "content-type", "x-etcd-cluster-id", "x-server-version"];
const UNKNOWN_ID = 0xbadbadn;
const SETTLES_WITHIN_MS = 30_000;
/** Sockets to unreachable members are opened and closed all the time. */
const DESCRIPTORS_SLACK = 8;
/** The heap grows with the requests and is collected later; the largest request announces 1 TB. */
const MEMORY_SLACK_BYTES = 96 * 2 ** 20;

/** The state of a cluster that requests from outside must not change. */
interface State {
  readonly revision: number;
  readonly hash: number;
  readonly members: string;
}

/** Three members with some keys, a learner that was never started, and a removed member. */
export class HostileCluster {
  readonly cluster: Cluster;
  /** The member that receives the requests: a follower at first. */
  readonly victim: ClusterMember;
  readonly #ghostId: bigint;
  readonly #removedId: bigint;
  readonly #names: ReadonlyMap<string, string>;

  private constructor(
    cluster: Cluster,
    victim: ClusterMember,
    ghost: Added,
    removed: Added,
    clusterId: bigint,
  ) {
    this.cluster = cluster;
    this.victim = victim;
    this.#ghostId = ghost.id;
    this.#removedId = removed.id;
    this.#names = new Map([
      ...identity("cluster", clusterId),
      ...identity("ghost", ghost.id),
      ...identity("removed", removed.id),
      [`127.0.0.1:${ghost.port}`, "<ghost peer>"],
      // The victim and the leader get the same names in both clusters.
      ...cluster.members.flatMap((member) => [
        ...identity("member", member.id),
        [member.address, "<client>"] as const,
        [`127.0.0.1:${member.memberConfig.peerPort}`, "<peer>"] as const,
      ]),
    ]);
  }

  static async start(testServers: TestServers, binary: ServerBinary): Promise<HostileCluster> {
    // Shortly after its start, a cluster accepts no new members unless this check is disabled.
    const compared = asReference(binary);
    const cluster = await Cluster.start(testServers, [compared, compared, compared], {
      peerTls: false,
      flags: ["--strict-reconfig-check=false"],
    });
    const leader = await cluster.leader();
    // All members must respond for this decision, which is not possible once some members never
    // start.
    for (const member of cluster.members) await versionDecided(member, "3.5.0");
    for (let i = 0; i < 20; i++) await leader.client.put(`hostile/${i % 7}`, `value ${i}`);
    const removed = await addLearner(leader);
    await leader.client.call("MemberRemove", { ID: removed.id });
    const ghost = await addLearner(leader);
    // One request has the ID in capital letters, and about one ID in 2,000 has only digits.
    const victim = cluster.others(leader).find(({ id }) => /[a-f]/.test(hex(id)));
    if (victim === undefined) throw new Error("the ID of no follower has a letter");
    await cluster.settled();
    const status = await victim.client.call("Status", {});
    return new HostileCluster(
      cluster,
      victim,
      ghost,
      removed,
      idOf((status["header"] as Message)["cluster_id"]),
    );
  }

  /** The victim's current state, for the next request. */
  async target(): Promise<Target> {
    const leader = await this.cluster.leader();
    const { clusterId, term, index } = await statusOf(this.victim);
    const voter = leader === this.victim ? this.cluster.others(leader)[0]! : leader;
    return {
      port: this.victim.memberConfig.peerPort,
      clusterId,
      memberId: this.victim.id,
      voterId: voter.id,
      ghostId: this.#ghostId,
      removedId: this.#removedId,
      unknownId: UNKNOWN_ID,
      term,
      committed: index,
    };
  }

  /** Replaces IDs and addresses by names that are the same in both clusters. */
  canonical(reply: Reply): Reply {
    if (reply.kind !== "answer") return reply;
    const named = (text: string): string => {
      let result = text;
      for (const [value, name] of this.#names) result = result.replaceAll(value, name);
      return result;
    };
    const headers = Object.fromEntries(
      HEADERS_READ.flatMap((name) => {
        const value = reply.headers[name];
        return value === undefined ? [] : [[name, named(value)]];
      }),
    );
    return { ...reply, headers, body: sortedList(named(reply.body)) };
  }

  async state(): Promise<State> {
    await this.cluster.settled();
    const { revision, hash } = await this.cluster.sameHash("the hostile requests");
    const lists = await all(
      this.cluster.running.map(async ({ client }) => client.call("MemberList", {})),
    );
    const texts = lists.map((list) =>
      JSON.stringify(list["members"], (_, value: unknown) =>
        typeof value === "bigint" ? hex(value) : value,
      ),
    );
    if (new Set(texts).size > 1) {
      throw new Error(`the members have different member lists:\n${texts.join("\n")}`);
    }
    return { revision, hash, members: texts[0]! };
  }

  /** Descriptors and memory of each running member's process. */
  footprints(): Map<ClusterMember, Footprint> {
    return new Map(this.cluster.running.map((member) => [member, footprint(member.server.pid)]));
  }

  /**
   * Checks that the cluster's state is unchanged and all members agree, and waits until the
   * processes need as little as before.
   */
  async unchanged(
    before: State,
    footprints: ReadonlyMap<ClusterMember, Footprint>,
    where: string,
  ): Promise<void> {
    const after = await this.state();
    if (JSON.stringify(after) !== JSON.stringify(before)) {
      throw new Error(
        `${where}: the cluster changed from ${JSON.stringify(before)} to ${JSON.stringify(after)}`,
      );
    }
    for (const [member, was] of footprints) {
      await eventually(
        `${where}: ${member.describe} to use as little as before`,
        SETTLES_WITHIN_MS,
        async () => {
          const is = footprint(member.server.pid);
          const back =
            is.descriptors <= was.descriptors + DESCRIPTORS_SLACK &&
            is.bytes <= was.bytes + MEMORY_SLACK_BYTES;
          return back ? true : `it was ${describeFootprint(was)} and is ${describeFootprint(is)}`;
        },
      );
    }
  }

  /** Checks that every member serves, with a put through each. */
  async serves(): Promise<void> {
    for (const member of this.cluster.running) {
      await member.client.put("hostile/serves", member.name);
    }
  }
}

interface Added {
  readonly id: bigint;
  readonly port: number;
}

async function addLearner(leader: ClusterMember): Promise<Added> {
  const port = await freePort();
  const peerURLs = [`http://127.0.0.1:${port}`];
  const added = await eventually("a learner to be added", SETTLES_WITHIN_MS, async () =>
    leader.client.call("MemberAdd", { peerURLs, isLearner: true }),
  );
  return { id: idOf((added["member"] as Message)["ID"]), port };
}

async function statusOf(
  member: ClusterMember,
): Promise<{ clusterId: bigint; term: bigint; index: bigint }> {
  const status = await member.client.call("Status", {});
  return {
    clusterId: idOf((status["header"] as Message)["cluster_id"]),
    term: idOf(status["raftTerm"]),
    index: idOf(status["raftIndex"]),
  };
}

/** An ID as etcd writes it in JSON and in headers. */
const identity = (part: string, id: bigint): [string, string][] => [
  [String(id), `"<${part}>"`],
  [hex(id), `<${part}>`],
];

/** Members are listed by ID, and IDs differ between clusters, so lists are compared as sets. */
function sortedList(body: string): string {
  if (!body.startsWith("[")) return body;
  const items = (JSON.parse(body) as object[]).map((item) => JSON.stringify(item)).sort();
  return `${JSON.stringify(items)}${body.endsWith("\n") ? "\n" : ""}`;
}

interface Footprint {
  readonly descriptors: number;
  readonly bytes: number;
}

function footprint(pid: number): Footprint {
  const resident =
    /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1] ?? "0";
  return { descriptors: readdirSync(`/proc/${pid}/fd`).length, bytes: Number(resident) * 1024 };
}

const describeFootprint = ({ descriptors, bytes }: Footprint): string =>
  `${descriptors} descriptors, ${Math.round(bytes / 2 ** 20)} MB`;

/** Two members responded differently to the same bytes. */
export interface Difference {
  readonly title: string;
  readonly reference: string;
  readonly underTest: string;
}

/** Sends each request to both clusters. */
async function compare(
  rows: readonly ComparedRow[],
  reference: HostileCluster,
  underTest: HostileCluster,
): Promise<Difference[]> {
  const differences: Difference[] = [];
  for (const row of rows) {
    const [expected, found] = await all([answerOf(row, reference), answerOf(row, underTest)]);
    const same = agree(row, expected, found, underTest.victim.binary.family);
    if (!same) {
      differences.push({ title: row.title, reference: jsonOf(expected), underTest: jsonOf(found) });
    }
  }
  return differences;
}

async function answerOf(row: ComparedRow, hostile: HostileCluster): Promise<Reply> {
  const target = await hostile.target();
  return hostile.canonical(await shoot(target.port, row.shot(target), row.waits));
}

function agree(
  { agreement }: ComparedRow,
  expected: Reply,
  found: Reply,
  family: ServerBinary["family"],
): boolean {
  if (agreement === "exact") return jsonOf(expected) === jsonOf(found);
  if (agreement === "status") return outcomeOf(expected) === outcomeOf(found);
  return (
    outcomeOf(expected) === agreement.etcd &&
    outcomeOf(found) === agreement[family === "etcd" ? "etcd" : "member"]
  );
}

const outcomeOf = (reply: Reply): Outcome => (reply.kind === "answer" ? reply.status : reply.kind);

const jsonOf = (reply: Reply): string => JSON.stringify(reply);

export const describeDifference = ({ title, reference, underTest }: Difference): string =>
  `${title}\n  reference:  ${reference}\n  under test: ${underTest}`;

/**
 * Sends a request for which a member must be stricter than etcd.
 *
 * @throws when it is not, or when the cluster changed
 */
export async function runStricter(row: StricterRow, hostile: HostileCluster): Promise<string> {
  const { cluster, victim } = hostile;
  const before = await hostile.state();
  const footprints = hostile.footprints();
  const target = await hostile.target();
  const reply = await shoot(target.port, row.shot(target));
  if (row.member === "stops") {
    const exit = await victim.server.exited;
    const sentence = victim.server.log.findLast((line) =>
      /\b[A-Z][A-Z0-9]*(_[A-Z0-9]+)+: /.test(line),
    );
    if (exit.signal !== null || exit.code === 0 || sentence === undefined) {
      throw new Error(`${row.title}: ${describeExit(exit)} without an error code; ${row.why}`);
    }
    await cluster.restart(victim);
    await hostile.unchanged(before, new Map(), row.title);
    return sentence;
  }
  if (!victim.running) {
    throw new Error(
      `${row.title}: the member crashed:\n${victim.server.log.slice(-10).join("\n")}`,
    );
  }
  if (outcomeOf(reply) !== row.member) {
    throw new Error(
      `${row.title}: the response is ${describeReply(reply)}, expected ${row.member}: ${row.why}`,
    );
  }
  await hostile.unchanged(before, footprints, row.title);
  const { term } = await statusOf(victim);
  if (term !== target.term) {
    throw new Error(`${row.title}: the term changed from ${target.term} to ${term}`);
  }
  if (row.onDisk === true) await checkRemoved(row, hostile, before);
  return describeReply(reply);
}

/**
 * Checks that the rejected database was removed from the directory, and that the member restarts
 * with its own.
 */
async function checkRemoved(
  { title }: StricterRow,
  hostile: HostileCluster,
  before: State,
): Promise<void> {
  const { cluster, victim } = hostile;
  const left = readdirSync(join(victim.memberConfig.dataDir, "member", "snap")).filter((name) =>
    /\.snap\.db|^tmp/.test(name),
  );
  if (left.length > 0) throw new Error(`${title}: ${left.join(", ")} were not removed`);
  await victim.stop();
  await cluster.restart(victim);
  await hostile.unchanged(before, new Map(), `${title}, after a restart`);
}

/** Compares the responses of two new clusters, then checks the state of both. */
export async function compareTables(
  tables: readonly (readonly ComparedRow[])[],
  reference: ServerBinary,
  underTest: ServerBinary,
): Promise<Difference[]> {
  return TestServers.with(async (testServers) => {
    const [first, second] = await all([
      HostileCluster.start(testServers, reference),
      HostileCluster.start(testServers, underTest),
    ] as const);
    const clusters = [first, second];
    const befores = await all(clusters.map(async (hostile) => hostile.state()));
    const footprints = clusters.map((hostile) => hostile.footprints());
    const differences: Difference[] = [];
    for (const rows of tables) differences.push(...(await compare(rows, first, second)));
    for (const [i, hostile] of clusters.entries()) {
      await hostile.unchanged(befores[i]!, footprints[i]!, hostile.victim.binary.name);
      await hostile.serves();
    }
    return differences;
  });
}
