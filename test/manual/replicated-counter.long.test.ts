/**
 * `examples/replicated-counter` loses no acknowledged increment and counts none twice, whichever of
 * its processes are killed.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { decodeMessage, encodeMessage, MessageType } from "../../src/raft/exports.ts";
import { PROJECT } from "../support/binaries.ts";
import { EXAMPLES } from "../support/examples.ts";
import { freePort } from "../support/ports.ts";
import { run } from "../support/tools.ts";

const ROUNDS = 5;
const IDS = [1, 2, 3];
/**
 * More than a snapshot's interval and the entries kept before it, so that a member that was down
 * needs a snapshot.
 */
const INCREMENTS_WHILE_DOWN = 40;

const walnut = (...words: string[]) =>
  run(process.execPath, [join(PROJECT, "dist/package/walnut.cjs"), ...words]);

class Members {
  readonly folder = mkdtempSync(join(tmpdir(), "walnut-counter-"));
  /** What the processes have printed, and why any has ended by itself. */
  printed = "";
  failures = "";
  readonly #ports: readonly number[];
  readonly #running = new Map<number, ChildProcess>();

  constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  start(id: number): void {
    const program = join(EXAMPLES, "replicated-counter", "member.js");
    const child = spawn(process.execPath, [
      program,
      `${id}`,
      join(this.folder, `${id}`),
      this.#ports.join(),
    ]);
    child.stdout.on("data", (text) => {
      this.printed += String(text);
    });
    child.stderr.on("data", (text) => {
      this.failures += String(text);
    });
    this.#running.set(id, child);
  }

  async kill(ids: readonly number[]): Promise<void> {
    const children = ids.flatMap((id) => this.#running.get(id) ?? []);
    const alive = children.filter(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null,
    );
    for (const child of alive) child.kill("SIGKILL");
    await Promise.all(alive.map((child) => once(child, "close")));
  }

  /** The counter's value; undefined if the member is down, or does not know the outcome. */
  async ask(id: number, path: string, body: Uint8Array | null = null): Promise<number | undefined> {
    assert.equal(this.failures, "");
    try {
      const response = await fetch(`http://127.0.0.1:${this.#ports[id - 1]}${path}`, {
        method: "POST",
        body,
      });
      const text = await response.text();
      return response.ok ? Number(text) : undefined;
    } catch {
      return undefined; // it was killed
    }
  }
}

test("a member of the replicated counter survives malformed requests", async (t) => {
  const members = new Members([await freePort(), await freePort()]);
  t.after(async () => {
    await members.kill(IDS);
    rmSync(members.folder, { recursive: true });
  });
  for (const id of [1, 2]) members.start(id);
  assert.equal(
    await until(() => members.ask(1, "/increment?client=ada&number=1"), "an increment"),
    1,
  );

  const empty = decodeMessage(new Uint8Array(0));
  const withoutFields = Object.values(MessageType).map((type) =>
    encodeMessage({ ...empty, type, from: 2n, to: 1n }),
  );
  const ofStranger = encodeMessage({
    ...empty,
    type: MessageType.heartbeat,
    from: 9n,
    to: 1n,
    term: 99,
    commit: 99,
  });
  for (const body of [
    Buffer.alloc(0),
    Buffer.from("hello"),
    Buffer.from("{}"),
    ofStranger,
    ...withoutFields,
  ]) {
    await members.ask(1, "/raft", body);
  }
  await members.ask(1, "//");
  assert.equal(
    await until(() => members.ask(1, "/increment?client=ada&number=2"), "another increment"),
    2,
  );
});

test("the replicated counter survives the death of one member and of all", async (t) => {
  const members = new Members([await freePort(), await freePort(), await freePort()]);
  let isStopping = false;
  t.after(async () => {
    await members.kill(IDS);
    rmSync(members.folder, { recursive: true });
  });
  for (const id of IDS) members.start(id);

  let acknowledged = 0;
  let turn = 0;
  /** Sends each request until it is acknowledged, and every fifth one again after that. */
  const runClient = async (client: string): Promise<void> => {
    for (let number = 1; ; number++) {
      if (isStopping) return;
      const send = () =>
        members.ask(IDS[turn++ % IDS.length]!, `/increment?client=${client}&number=${number}`);
      const before = acknowledged;
      const value = await until(send, `the increment ${number} of ${client}`);
      assert.ok(value > before, `${value} after ${before} acknowledged increments`);
      acknowledged++;
      if (number % 5 === 0) await until(send, "a repeated increment");
    }
  };
  const clients = Promise.all(["ada", "bob", "eve"].map(runClient));
  const afterIncrements = (count: number): Promise<unknown> => {
    const goal = acknowledged + count;
    return Promise.race([clients, until(() => acknowledged >= goal, `${goal} increments`)]);
  };

  for (let round = 0; round < ROUNDS; round++) {
    const victim = IDS[round % IDS.length]!;
    await afterIncrements(5);
    await members.kill([victim]);
    await afterIncrements(INCREMENTS_WHILE_DOWN);
    members.start(victim);
    const missed = acknowledged;
    await until(
      async () => ((await members.ask(victim, "/")) ?? 0) >= missed,
      `member ${victim} catches up`,
    );
    await members.kill(IDS);
    for (const id of IDS) members.start(id);
  }
  await afterIncrements(5);
  isStopping = true;
  await clients;

  // Its entry comes after every other one, also after those of repeated requests.
  for (const id of IDS) {
    const total = await until(
      () => members.ask(id, "/increment?client=last&number=1"),
      `the value of member ${id}`,
    );
    assert.equal(total, acknowledged + 1);
  }
  assert.match(members.printed, /caught up from the leader's snapshot/);
  // A follower may still be changing to its next segment. A kill there leaves a log that starts,
  // but that `verify` cannot call whole.
  for (const id of IDS) {
    const isWhole = async () =>
      (await walnut("wal", "verify", join(members.folder, `${id}`))).code === 0;
    await until(isWhole, `the log of member ${id} is at rest`);
  }
  await members.kill(IDS);
  assert.equal(members.failures, "");

  for (const id of IDS) {
    const folder = join(members.folder, `${id}`);
    const segments = readdirSync(join(folder, "member", "wal"));
    assert.ok(
      !segments.includes("0000000000000000-0000000000000000.wal"),
      "the first segment is purged",
    );
    const [log, verify] = await Promise.all([
      walnut("log", folder),
      walnut("wal", "verify", folder),
    ]);
    assert.deepEqual([log.code, verify.code], [0, 0], log.stderr + verify.stdout + verify.stderr);
    assert.match(log.stdout, /^ +\d+ .* data "\{/m);
    assert.match(
      verify.stdout,
      new RegExp(`^member +${id} of cluster 1$[^]*^verdict +whole$`, "m"),
    );
  }
});
