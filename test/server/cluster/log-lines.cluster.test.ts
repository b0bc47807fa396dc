/** Lines of etcd's log that programs read (docs/reference/log-lines.md). */
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { type Running, whileRunning } from "../../support/running.ts";
import { TestServers } from "../../support/servers.ts";

function logs(server: Running, level: string, text: RegExp): Promise<void> {
  const matches = (line: string): boolean =>
    line.startsWith(`{"level":"${level}"`) && text.test(line);
  return whileRunning([server], `it logs ${text.source}`, () => server.log.some(matches));
}

test("a paused leader and its follower log etcd's texts", async (t) => {
  // With two members, no other leader can be elected during the pause.
  const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut()]);
  const leader = await cluster.leader();
  const follower = cluster.others(leader)[0]!.server;
  await logs(leader.server, "info", /"msg":"[\da-f]+ became leader at term \d+"/);
  await logs(follower, "info", /"msg":"raft\.node: [\da-f]+ elected leader [\da-f]+ at term \d+"/);
  follower.log.length = 0;
  process.kill(leader.server.pid, "SIGSTOP");
  await logs(follower, "info", /"msg":"[\da-f]+ is starting a new election at term \d+"/);
  await logs(follower, "info", /"msg":"raft\.node: [\da-f]+ lost leader [\da-f]+ at term \d+"/);
  process.kill(leader.server.pid, "SIGCONT");
  const late = "leader failed to send out heartbeat on time; took too long, leader is overloaded";
  await logs(
    leader.server,
    "warn",
    new RegExp(`"msg":"${late} or was paused".*"${late} likely from slow disk"`),
  );
});
