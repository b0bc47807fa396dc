/**
 * Measures the memory and time of each command that reads a data directory without its server, on a log of 2 GB and a `db` of 4 GB, and on a tenth
 * of that. The time should grow at most as much as the size. The files are in the page cache when a command starts.
 *
 *     npm run bench -- tools [--log-bytes 2e9] [--only log,history] [--repeat 1] [--dump-logs PATH [--rounds 2]] [--dir FOLDER] [--keep]
 *
 * "memory" is the largest amount of the process's own memory (RssAnon in `/proc/PID/status`, looked at every 10 ms). "with files" is the largest
 * resident set: it includes pages of mapped files, which the kernel takes back when it needs memory. The exit code is 1 if a command fails, or needs
 * 300 MB of its own memory.
 *
 * `--repeat` runs each command that many times, on both directories in turns, and reports the median time and the largest memory.
 *
 * `--dump-logs` is the path of a built `etcd-dump-logs`, which is then compared with `walnut log`; the fastest round counts. `--keep` leaves the
 * directories, below `--dir`, for the next run. All of it takes 12 GB in the temporary folder.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { PROJECT } from "../test/support/binaries.js";
import { filesBelow } from "../test/support/servers.js";
import { readIntoPageCache } from "./page-cache.js";
import { memoryOf } from "../test/support/process-stats.js";
import { toolCommands, type ToolCommand } from "./tools/commands.js";
import { makeLargeDirectory, type LargeDirectory } from "./tools/directory.js";

const MB = 1_000_000;
const MEMORY_MAX = 300 * MB;
const SMALLER = 10;
const LOOK_MS = 10;

const { values } = parseArgs({
  options: {
    "log-bytes": { type: "string", default: "2e9" },
    only: { type: "string", default: "" },
    repeat: { type: "string", default: "1" },
    "dump-logs": { type: "string" },
    rounds: { type: "string", default: "2" },
    dir: { type: "string" },
    keep: { type: "boolean", default: false },
  },
});

/** Writes the process's maximum memory in KiB to descriptor 3 at the end; `resourceUsage` would count that of its parent, too. In `NODE_OPTIONS`, so that the command starts Node with its own flags. */
const REPORT_RSS = `--import=data:text/javascript,import{readFileSync,writeSync}from'node:fs';process.on('exit',()=>writeSync(3,String(parseInt(readFileSync('/proc/self/status','latin1').split('VmHWM:')[1]))))`;
const WALNUT = join(PROJECT, "dist", "package", "walnut.cjs");

interface Measured {
  readonly seconds: number;
  readonly memoryBytes: number;
  readonly residentBytes: number;
}

/** 0 when the process has ended. */
function ownMemoryOf(pid: number): number {
  try {
    return memoryOf(pid).anonymousBytes;
  } catch {
    return 0;
  }
}

/** @param output a file or device that receives the output */
async function measure(command: readonly string[], exitCodes: readonly number[], output: string): Promise<Measured> {
  const target = openSync(output, "w");
  try {
    const begin = performance.now();
    const child = spawn(command[0]!, command.slice(1), { stdio: ["ignore", target, "pipe", "pipe"] });
    let [errors, rss] = ["", ""];
    child.stderr!.on("data", (chunk: Buffer) => (errors = (errors + chunk.toString()).slice(-2_000)));
    child.stdio[3]!.on("data", (chunk: Buffer) => (rss += chunk.toString()));
    let memoryBytes = 0;
    const look = setInterval(() => (memoryBytes = Math.max(memoryBytes, ownMemoryOf(child.pid!))), LOOK_MS);
    const [code] = (await once(child, "close")) as [number | null];
    clearInterval(look);
    const seconds = (performance.now() - begin) / 1000;
    if (code === null || !exitCodes.includes(code)) throw new Error(`exit code ${code}\n${errors}`);
    return { seconds, memoryBytes, residentBytes: Number(rss) * 1024 };
  } finally {
    closeSync(target);
  }
}

async function measureTool({ args, exitCodes = [0], writes }: ToolCommand): Promise<Measured> {
  if (writes !== undefined) remove([writes]);
  const input = args.find((word) => word.startsWith(folder))!;
  readIntoPageCache(statSync(input).isDirectory() ? input : dirname(input));
  return measure([WALNUT, ...args], exitCodes, "/dev/null");
}

function remove(paths: readonly string[] = []): void {
  for (const path of paths) rmSync(path, { recursive: true, force: true });
}

/** In turns, so that other load on the machine affects both alike. */
async function measureInTurns(small: ToolCommand, large: ToolCommand): Promise<[Measured, Measured]> {
  const onSmall: Measured[] = [];
  const onLarge: Measured[] = [];
  try {
    do {
      onSmall.push(await measureTool(small));
      onLarge.push(await measureTool(large));
    } while (onLarge.length < Number(values.repeat));
  } finally {
    remove(small.removes);
    remove(large.removes);
  }
  return [summaryOf(onSmall), summaryOf(onLarge)];
}

function summaryOf(runs: readonly Measured[]): Measured {
  const times = runs.map(({ seconds }) => seconds).sort((a, b) => a - b);
  return {
    seconds: (times[(times.length - 1) >> 1]! + times[times.length >> 1]!) / 2,
    memoryBytes: Math.max(...runs.map(({ memoryBytes }) => memoryBytes)),
    residentBytes: Math.max(...runs.map(({ residentBytes }) => residentBytes)),
  };
}

/** Prints how long `walnut log` and etcd's tool take for the same log, in turns. Both print every entry. */
async function compareWithDumpLogs(dumpLogs: string, { dataDir }: LargeDirectory): Promise<void> {
  const file = join(scratch, "output");
  for (const output of ["/dev/null", file]) {
    const times: Record<"etcd-dump-logs" | "walnut log", number[]> = { "etcd-dump-logs": [], "walnut log": [] };
    for (let round = 0; round < Number(values.rounds); round++) {
      times["etcd-dump-logs"].push((await measure([dumpLogs, "-start-index", "1", dataDir], [0], output)).seconds);
      times["walnut log"].push((await measure([WALNUT, "log", dataDir], [0], output)).seconds);
    }
    rmSync(file, { force: true });
    const [etcd, own] = [Math.min(...times["etcd-dump-logs"]), Math.min(...times["walnut log"])];
    if (own > etcd) process.exitCode = 1;
    console.log(
      `output to ${output === file ? "a file" : output}: etcd-dump-logs ${etcd.toFixed(1)} s, walnut log ${own.toFixed(1)} s`,
    );
  }
}

/** The directory of an earlier run with `--keep`, or a new one. */
async function directoryIn(folder: string, logBytes: number): Promise<LargeDirectory> {
  const note = join(folder, "directory.json");
  if (existsSync(note)) return JSON.parse(readFileSync(note, "utf8")) as LargeDirectory;
  const begin = performance.now();
  mkdirSync(folder, { recursive: true });
  const made = await makeLargeDirectory(folder, logBytes);
  writeFileSync(note, JSON.stringify(made));
  const bytesOf = (path: string): number =>
    filesBelow(path).reduce((sum, file) => sum + statSync(join(path, file)).size, 0);
  const [log, db] = [join(made.dataDir, "member", "wal"), join(made.dataDir, "member", "snap")].map(bytesOf);
  const seconds = (performance.now() - begin) / 1000;
  console.log(
    `${made.keys} keys, log of ${(log! / MB).toFixed(0)} MB, db of ${(db! / MB).toFixed(0)} MB, written in ${seconds.toFixed(0)} s`,
  );
  return made;
}

const parent = values.dir ?? tmpdir();
const folder = values.keep ? join(parent, "walnut-tools") : mkdtempSync(join(parent, "walnut-tools-"));
const scratch = join(folder, "scratch");
const SCRATCHES = { small: join(scratch, "small"), large: join(scratch, "large") };

/** Runs each command on both directories. */
async function measureAll(small: LargeDirectory, large: LargeDirectory): Promise<void> {
  const onSmall = toolCommands(small, SCRATCHES.small);
  const wanted = values.only.split(",");
  console.log("\n  a tenth       all  ratio   memory with files");
  for (const [i, command] of toolCommands(large, SCRATCHES.large).entries()) {
    const words = command.args.join(" ");
    if (!wanted.some((beginning) => words.startsWith(beginning))) continue;
    const name = words
      .replaceAll(large.dataDir, "DIR")
      .replaceAll(large.archive, "ARCHIVE")
      .replaceAll(SCRATCHES.large, "SCRATCH");
    try {
      const [tenth, all] = await measureInTurns(onSmall[i]!, command);
      const isOver = all.memoryBytes >= MEMORY_MAX;
      if (isOver) process.exitCode = 1;
      const columns = [
        `${tenth.seconds.toFixed(1)} s`.padStart(9),
        `${all.seconds.toFixed(1)} s`.padStart(9),
        (all.seconds / tenth.seconds).toFixed(1).padStart(6),
        `${(all.memoryBytes / MB).toFixed(0)} MB`.padStart(8),
        `${(all.residentBytes / MB).toFixed(0)} MB`.padStart(10),
      ];
      console.log(`${columns.join(" ")}${isOver ? "!" : " "} ${name}`);
    } catch (error) {
      process.exitCode = 1;
      console.log(`failed: ${name}: ${(error as Error).message}`);
    }
  }
}

for (const path of Object.values(SCRATCHES)) mkdirSync(path, { recursive: true });
process.env["TMPDIR"] = scratch;
process.env["NODE_OPTIONS"] = REPORT_RSS;
try {
  const logBytes = Number(values["log-bytes"]);
  const small = await directoryIn(join(folder, "small"), logBytes / SMALLER);
  const large = await directoryIn(join(folder, "large"), logBytes);
  await measureAll(small, large);
  if (values["dump-logs"] !== undefined) await compareWithDumpLogs(values["dump-logs"], large);
} finally {
  rmSync(values.keep ? scratch : folder, { recursive: true, force: true });
}
