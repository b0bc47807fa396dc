/**
 * Measures how much memory a large log needs: for `wal verify`, `wal dump`, and the start of a
 * member.
 *
 *     npm run campaign -- memory [--entries 1000000] [--keys 50000] [--only verify,dump,open]
 *
 * The exit code is 1 if a limit is exceeded: verify needs less than 100 MB and dump less than 250
 * MB for any log (mostly short lines that have not been collected yet). A member with 1,000,000
 * entries of 300 bytes needs less than 1 GB, and must show its progress on a terminal.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { NODE_FLAGS } from "../../../src/cli/process/role.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { silentLog } from "../../../src/base/platform/log.ts";
import { InternalRaftRequest } from "../../../src/base/proto/generated/etcdserverpb/raft_internal.ts";
import type { Entry } from "../../../src/base/proto/raft.ts";
import { openWal } from "../../../src/storage/wal/exports.ts";
import { walnut } from "../../support/binaries.ts";
import { freePort } from "../../support/ports.ts";

const ENTRY_BYTES = 300;
const BATCH = 1_000;
const MB = 1_000_000;
const LIMITS = { verify: 100 * MB, dump: 250 * MB, open: 1_000 * MB } as const;
type Step = keyof typeof LIMITS;

const { values } = parseArgs({
  options: {
    entries: { type: "string", default: "1000000" },
    keys: { type: "string", default: "50000" },
    only: { type: "string", default: "verify,dump,open" },
  },
});
const entryCount = Number(values.entries);
const keyCount = Number(values.keys);

interface Measured {
  readonly rssBytes: number;
  readonly seconds: number;
  readonly note: string;
}

/** Creates a member's directory and appends entries that are not in `db` yet. */
async function writeLog(dataDir: string): Promise<void> {
  const begin = performance.now();
  await (await Walnut.start({ dataDir })).stop();
  const { writer, contents } = await openWal(
    { ...nodePlatform(), log: silentLog },
    join(dataDir, "member", "wal"),
    {
      index: 0,
      term: 0,
    },
  );
  const { term, vote } = contents.hardState;
  let index = contents.entries.at(-1)!.index;
  for (let done = 0; done < entryCount; done += BATCH) {
    const entries: Entry[] = [];
    for (let i = done; i < Math.min(entryCount, done + BATCH); i++) {
      entries.push({ type: 0, term, index: ++index, data: putOf(i) });
    }
    await writer.save({ term, vote, commit: index }, entries);
  }
  await writer.close();
  console.log(
    `wrote ${entryCount} entries of ${putOf(0).length} bytes after ${index - entryCount} entries of the member in ${seconds(begin)} s`,
  );
}

function putOf(i: number): Uint8Array {
  const key = Buffer.from(`key-${String(i % keyCount).padStart(10, "0")}`);
  const value = Buffer.alloc(ENTRY_BYTES - 40, `value ${i} `);
  return InternalRaftRequest.encode(
    InternalRaftRequest.fromPartial({
      header: { ID: BigInt(i) + (1n << 60n) },
      put: { key, value },
    }),
  ).finish();
}

const seconds = (begin: number): string => ((performance.now() - begin) / 1000).toFixed(2);

/**
 * Writes the process's status to descriptor 3 at its end. The peak is taken from there, because
 * `maxRSS` also counts the memory that this program had when it started the process.
 */
const TELL_STATUS = `data:text/javascript,import{readFileSync,writeSync}from'node:fs';process.on('exit',()=>writeSync(3,readFileSync('/proc/self/status')))`;

/** Runs a command. Its output is counted, but not stored. */
async function measureCommand(args: readonly string[]): Promise<Measured> {
  const begin = performance.now();
  const [node, ...rest] = walnut([...NODE_FLAGS.commands, "--import", TELL_STATUS]).command;
  const child = spawn(node!, [...rest, ...args], { stdio: ["ignore", "pipe", "inherit", "pipe"] });
  let bytes = 0;
  let lines = 0;
  let status = "";
  child.stdout!.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    for (let at = chunk.indexOf(10); at >= 0; at = chunk.indexOf(10, at + 1)) lines++;
  });
  child.stdio[3]!.on("data", (chunk: Buffer) => {
    status += chunk.toString();
  });
  const [code] = (await once(child, "close")) as [number | null];
  if (code !== 0) throw new Error(`walnut ${args.join(" ")} ended with exit code ${code}`);
  return {
    rssBytes: Number(/VmHWM:\s*(\d+)/.exec(status)![1]) * 1024,
    seconds: (performance.now() - begin) / 1000,
    note: `${lines} lines, ${bytes} bytes of output`,
  };
}

/**
 * Lets a process run a tenth of the time until `isDone`, and returns the milliseconds for which it
 * was paused.
 */
async function slowDown(pid: number, isDone: () => boolean): Promise<number> {
  let pausedMs = 0;
  for (; !isDone(); pausedMs += 180) {
    process.kill(pid, "SIGSTOP");
    await sleep(180);
    process.kill(pid, "SIGCONT");
    await sleep(20);
  }
  return pausedMs;
}

/** Starts a member on its own terminal (`script`) and waits until it is ready. */
async function measureMember(dataDir: string): Promise<Measured> {
  const begin = performance.now();
  const url = `http://127.0.0.1:${await freePort()}`;
  const flags = [
    "--data-dir",
    dataDir,
    "--listen-client-urls",
    url,
    "--advertise-client-urls",
    url,
  ];
  const pidFile = join(dataDir, "..", "pid");
  const words = [...walnut().command, ...flags, "--log-level=info"].map((word) => `'${word}'`);
  // A shell stays in between, because `script` stops when its own child is paused.
  const command = `${words.join(" ")} & echo $! > '${pidFile}'; wait`;
  const child = spawn("script", ["-qefc", command, "/dev/null"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  let shown = "";
  child.stdout.on("data", (chunk: Buffer) => {
    shown += chunk.toString();
  });
  const percentages = (): string[] => [...new Set(shown.match(/\d+%/g))];
  const logged = async (text: string): Promise<void> => {
    while (!shown.includes(text)) {
      if (child.exitCode !== null) {
        throw new Error(`the member exited before it was ready:\n${shown.slice(-2_000)}`);
      }
      await sleep(10);
    }
  };
  await logged("recovered v3 backend");
  const pid = Number(readFileSync(pidFile, "utf8"));
  // A fast machine reads this log before a progress bar is due.
  const pausedMs = await slowDown(
    pid,
    () => percentages().length >= 2 || shown.includes("restarting local member"),
  );
  await logged("ready to serve client requests");
  const elapsed = (performance.now() - begin - pausedMs) / 1000;
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  process.kill(pid, "SIGTERM");
  await closed;
  if (!shown.includes("Reading the log") || percentages().length < 2) {
    throw new Error(`the start showed no progress on the terminal:\n${shown.slice(0, 2_000)}`);
  }
  return {
    rssBytes: Number(/VmHWM:\s+(\d+) kB/.exec(status)![1]) * 1024,
    seconds: elapsed,
    note: `progress on the terminal: ${percentages().slice(0, 4).join(" ")} …`,
  };
}

const folder = mkdtempSync(join(tmpdir(), "walnut-memory-"));
try {
  const dataDir = join(folder, "data");
  await writeLog(dataDir);
  const steps: Record<Step, () => Promise<Measured>> = {
    verify: () => measureCommand(["wal", "verify", dataDir]),
    dump: () => measureCommand(["wal", "dump", dataDir]),
    open: () => measureMember(dataDir),
  };
  for (const step of ["verify", "dump", "open"] as const) {
    if (!values.only.split(",").includes(step)) continue;
    const { rssBytes, seconds: elapsed, note } = await steps[step]();
    const fits = rssBytes < LIMITS[step];
    if (!fits) process.exitCode = 1;
    const verdict = fits ? "under" : "OVER";
    console.log(
      `${step.padEnd(7)} ${(rssBytes / MB).toFixed(0).padStart(5)} MB, ${verdict} ${LIMITS[step] / MB} MB; ${elapsed.toFixed(2)} s; ${note}`,
    );
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
