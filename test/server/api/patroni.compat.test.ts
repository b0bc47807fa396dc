/**
 * Debian's Patroni manages two PostgreSQL servers and keeps their state in Walnut, through the JSON
 * gateway. The leader is killed, the other server takes over when the leader key has expired, and
 * the old leader rejoins as a follower. The same test runs with etcd, to distinguish errors in the
 * test from errors in the server.
 *
 * `WALNUT_SERVERS=3.5.30` runs it with only one server.
 */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { AuthAdmin } from "../../support/auth.ts";
import {
  reference,
  type ServerBinary,
  serverNamed,
  skipReason,
  underTest,
} from "../../support/binaries.ts";
import {
  hasPatroni,
  type Login,
  type NodeState,
  PatroniCluster,
  type PatroniNode,
  TIMES,
} from "../../support/patroni.ts";
import { TestServers } from "../../support/servers.ts";

function skipWithoutPatroni(): string | false {
  if (skipReason() !== false) return skipReason();
  if ((process.env["CI"] ?? "") !== "" || hasPatroni()) return false;
  return "Patroni or PostgreSQL is missing: run 'apt-get install patroni postgresql'";
}

const named = process.env["WALNUT_SERVERS"];
const servers = (): ServerBinary[] =>
  named === undefined ? [reference(), underTest()] : named.split(",").map(serverNamed);

/** Much longer than all of Patroni's timeouts. */
const WITHIN_MS = 120_000;
const POLL_INTERVAL_MS = 100;

const leads = ({ role, state }: NodeState): boolean => role === "master" && state === "running";
const follows = ({ role, state }: NodeState): boolean => role === "replica" && state === "running";

/** Waits until a node has a state. */
async function untilState(
  node: PatroniNode,
  what: string,
  holds: (state: NodeState) => boolean,
): Promise<NodeState> {
  let state: NodeState | undefined;
  return until(
    async () => {
      state = await node.state();
      return state !== undefined && holds(state) && state;
    },
    () =>
      `${node.name} as ${what}; it is ${JSON.stringify(state)}\n${node.log.slice(-30).join("\n")}`,
    { withinMs: WITHIN_MS, everyMs: POLL_INTERVAL_MS },
  );
}

async function untilSql(node: PatroniNode, statement: string, answer: string): Promise<void> {
  const deadline = Date.now() + WITHIN_MS;
  let found = "";
  while (Date.now() < deadline) {
    try {
      found = node.sql(statement);
    } catch (error) {
      found = String(error);
    }
    if (found === answer) return;
    await new Promise((resolve) => void setTimeout(resolve, POLL_INTERVAL_MS));
  }
  assert.fail(
    `${node.name}: ${statement} is not ${answer}: ${found}\n${node.log.slice(-30).join("\n")}`,
  );
}

async function failover(t: TestContext, cluster: PatroniCluster, title: string): Promise<void> {
  const began = Date.now();
  const seconds = (): string => ((Date.now() - began) / 1000).toFixed(1);
  const first = await cluster.start("n1");
  const { timeline } = await untilState(first, "the leader", leads);
  const second = await cluster.start("n2");
  await untilState(second, "a follower", follows);
  await untilSql(first, "select count(*) from pg_stat_replication where state = 'streaming'", "1");
  const formed = seconds();
  first.sql("create table events (name text)");
  first.sql("insert into events values ('before')");
  await untilSql(second, "select name from events", "before");
  await first.kill();
  const killed = Date.now();
  const after = await untilState(second, "the leader", leads);
  const tookOver = ((Date.now() - killed) / 1000).toFixed(1);
  assert.ok(after.timeline > timeline, `timeline ${after.timeline} after ${timeline}`);
  second.sql("insert into events values ('after')");
  first.start();
  await untilState(
    first,
    "a follower",
    (state) => follows(state) && state.timeline === after.timeline,
  );
  await untilSql(first, "select string_agg(name, ' ') from events", "before after");
  assert.throws(() => first.sql("insert into events values ('never')"), /read-only transaction/);
  t.diagnostic(
    `${title}: replication after ${formed} s, failover ${tookOver} s after the kill (ttl ${TIMES.ttl} s), ${seconds()} s in total`,
  );
}

for (const login of [undefined, { username: "patroni", password: "secret" } satisfies Login]) {
  const how = login === undefined ? "" : ", with authentication";
  test(
    `patroni: after a kill of the leader the follower takes over, and the old leader rejoins${how}`,
    { skip: skipWithoutPatroni() },
    async (t) => {
      await Promise.all(
        servers().map(async (binary) => {
          const testServers = TestServers.for(t);
          const server = await testServers.start(binary, await testServers.memberConfig());
          if (login !== undefined) {
            const admin = new AuthAdmin(server.client);
            await admin.addRole("patroni", "readwrite", "/service/walnut/", "/service/walnut0");
            await admin.addUser(login.username, login.password, ["patroni"]);
            await admin.enable("root");
          }
          const cluster = new PatroniCluster(server.address, login);
          try {
            await failover(t, cluster, binary.name);
          } finally {
            await cluster.clear();
          }
        }),
      );
    },
  );
}
