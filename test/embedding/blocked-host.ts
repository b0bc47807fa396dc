/**
 * Runs three processes of `examples/cluster/member.js`, blocks the event loop of the leader's, and
 * counts what that has cost.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../../src/base/test-support/until.ts";
import { Etcd } from "../../src/client/exports.ts";
import { EXAMPLES } from "../support/examples.ts";
import { freePort } from "../support/ports.ts";

const NAMES = ["a", "b", "c"];

export interface Blocks {
  readonly count: number;
  readonly ms: number;
  readonly worker: boolean;
}

export interface Damage {
  /** By how much raft's term has grown. */
  readonly elections: number;
  /** Leases whose key the cluster has deleted. */
  readonly leasesExpired: number;
  /** Leases whose holder was told that it has lost them. */
  readonly leasesReportedLost: number;
}

interface Host {
  readonly child: ChildProcess;
  readonly closed: Promise<unknown>;
  readonly lines: string[];
}

/** @param onBlock called after each block, with the damage so far */
export async function blockLeaders(
  blocks: Blocks,
  onBlock?: (done: number, damage: Damage) => void,
): Promise<Damage> {
  const folder = mkdtempSync(join(tmpdir(), "walnut-blocked-"));
  const peers: string[] = [];
  for (const name of NAMES) peers.push(`${name}=http://127.0.0.1:${await freePort()}`);
  const flags = [
    "--cluster",
    peers.join(),
    "--folder",
    folder,
    ...(blocks.worker ? [] : ["--no-worker"]),
  ];
  const hosts = NAMES.map((name) => startHost([name, ...flags]));
  let etcd: Etcd | undefined;
  try {
    const urls = await Promise.all(hosts.map(urlOf));
    etcd = await Etcd.connect(urls, { timeoutMs: 30_000 });
    const first = await settled(etcd, urls);
    let damage: Damage = { elections: 0, leasesExpired: 0, leasesReportedLost: 0 };
    for (let done = 1, { leader } = first; done <= blocks.count; done++) {
      await block(hosts[leader]!, blocks.ms);
      // One more turn of its loop: the timers that were due have run.
      await block(hosts[leader]!, 0);
      const now = await settled(etcd, urls);
      leader = now.leader;
      damage = {
        elections: now.term - first.term,
        leasesExpired: NAMES.length - (await etcd.count({ prefix: "alive/" })),
        leasesReportedLost: hosts.filter(({ lines }) =>
          lines.some((line) => line.endsWith("has lost its lease")),
        ).length,
      };
      onBlock?.(done, damage);
    }
    return damage;
  } finally {
    await etcd?.close();
    for (const { child } of hosts) child.kill("SIGKILL");
    await Promise.all(hosts.map(({ closed }) => closed));
    rmSync(folder, { recursive: true });
  }
}

function startHost(args: readonly string[]): Host {
  const child = fork(join(EXAMPLES, "cluster/member.js"), args, {
    execArgv: ["--import", new URL("block-on-request.ts", import.meta.url).href],
    stdio: ["ignore", "pipe", "inherit", "ipc"],
  });
  const lines: string[] = [];
  createInterface({ input: child.stdout! }).on("line", (line) => lines.push(line));
  return { child, closed: once(child, "close"), lines };
}

function urlOf({ lines }: Host): Promise<string> {
  return until(
    () => / serves at (\S+)/.exec(lines.join("\n"))?.[1],
    () => `a member that serves: ${lines.join("; ")}`,
  );
}

async function block({ child, closed }: Host, ms: number): Promise<void> {
  child.send(ms);
  await Promise.race([once(child, "message"), closed]);
  if (!child.connected) throw new Error("a process has ended");
}

/** The term and the position of the leader, when all members agree on them. */
function settled(etcd: Etcd, urls: readonly string[]): Promise<{ term: number; leader: number }> {
  const agreed = async (): Promise<{ term: number; leader: number } | undefined> => {
    const all = await Promise.all(urls.map((url) => etcd.client.status(url)));
    const { raftTerm, leader: id } = all[0]!;
    const leader = all.findIndex(({ header }) => header?.memberId === id);
    const isAgreed =
      leader >= 0 && all.every((each) => each.leader === id && each.raftTerm === raftTerm);
    return isAgreed ? { term: raftTerm, leader } : undefined;
  };
  return until(agreed, "one leader on all members", { everyMs: 50 });
}
