/**
 * As process 1 of a container, for which the kernel drops signals without a handler, everything
 * ends on SIGTERM and SIGINT.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { storeIn } from "../support/archiver-process.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { runInProcess } from "./command-lines.ts";
import { walnut } from "../support/binaries.ts";
import { freePort } from "../support/ports.ts";

const UNSHARE = ["--map-root-user", "--pid", "--fork", "--kill-child"];
const options = { skip: skipWithoutNamespaces(), timeout: 120_000 };

function skipWithoutNamespaces(): string | false {
  if ((process.env["CI"] ?? "") !== "" || spawnSync("unshare", [...UNSHARE, "true"]).status === 0) {
    return false;
  }
  return "PID namespaces cannot be created here";
}

/**
 * Runs a command as process 1, sends it the signal when its output matches, and returns its exit
 * code.
 */
async function endBy(
  t: TestContext,
  signal: NodeJS.Signals,
  args: readonly string[],
  ready: RegExp,
): Promise<unknown> {
  const child = spawn("unshare", [...UNSHARE, ...walnut().command, ...args]);
  t.after(() => child.kill("SIGKILL"));
  const closed = once(child, "close");
  let output = "";
  await new Promise<void>((resolve, reject) => {
    const read = (text: string): void => {
      output += text;
      if (ready.test(output)) resolve();
    };
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", read);
    child.once("close", () => reject(new Error(`${args.join(" ")} ended by itself: ${output}`)));
  });
  const pid = Number.parseInt(
    readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8"),
    10,
  );
  process.kill(pid, signal);
  return (await closed)[0];
}

function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-first-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

test(
  "commands end on a signal as process 1, and those that clean up still do",
  options,
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "walnut-first-"));
    const dataDir = join(folder, "data");
    const server = await Walnut.start({ dataDir, unsafeNoFsync: true });
    t.after(async () => {
      await server.stop();
      rmSync(folder, { recursive: true });
    });
    const endpoints = `--endpoints=${server.clientUrls[0]}`;
    const client = async (...args: string[]): Promise<string> =>
      (await runInProcess({ args: [endpoints, ...args] })).stdout;
    await client("put", "key", "value");
    const lease = (await client("lease", "grant", "600")).split(" ")[1]!;
    const cases: readonly [NodeJS.Signals, string[], RegExp, number][] = [
      ["SIGTERM", ["watch", "key", "--rev=1", endpoints], /value/, 143],
      ["SIGINT", ["lease", "keep-alive", lease, endpoints], /keepalived/, 130],
      ["SIGTERM", ["txn", "-i", endpoints], /compares/, 143],
      ["SIGINT", ["log", dataDir, "--follow"], /value/, 130],
      [
        "SIGTERM",
        ["archive", dataDir, "--to", storeIn(folder), "--backup-recipient=none", endpoints],
        /archiving/,
        0,
      ],
      ["SIGTERM", ["elect", "held/election", "me", endpoints], /me\n/, 0],
      [
        "SIGTERM",
        ["lock", "held/lock", endpoints, "--", "sh", "-c", "echo running; exec sleep 600"],
        /running/,
        255,
      ],
    ];
    for (const [signal, args, ready, code] of cases) {
      assert.equal(await endBy(t, signal, args, ready), code, args[0]);
    }
    assert.equal(await client("get", "--prefix", "held/"), "");
  },
);

test(
  "a server ends on a signal as process 1, also while it waits for its cluster",
  options,
  async (t) => {
    const url = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;
    const [client, peer, absent] = [await url(), await url(), await url()];
    const flags = (cluster: string): string[] => [
      `--data-dir=${temporaryFolder(t)}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}${cluster}`,
    ];
    assert.equal(await endBy(t, "SIGINT", flags(`,other=${absent}`), /starting an etcd server/), 0);
    assert.equal(await endBy(t, "SIGTERM", flags(""), /Walnut serves/), 0);
  },
);
