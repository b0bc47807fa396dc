// Runs compiled tests several at a time, in the given order: `node --test` would sort them by name. Prints the files that took longest.
// Used by test.mjs.
//   node --enable-source-maps scripts/test-files.mjs JOBS FILE ...
import { subscribe } from "node:diagnostics_channel";
import { readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";

/** A file that takes longer hangs: it is ended, and fails, so that the others run. */
const FILE_MS_MAX = 8 * 60_000;
const SLOWEST_SHOWN = 10;
const TICKS_PER_SECOND = 100;

const compiled = join(import.meta.dirname, "..", "dist");
const [jobs, ...files] = process.argv.slice(2);

/** Processor time in seconds of all processes that have ended, with the servers that they started; 0 where the system does not tell. */
function processorSeconds() {
  try {
    const fields = readFileSync("/proc/self/stat", "utf8").split(") ")[1].split(" ");
    return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
  } catch {
    return 0;
  }
}

// The option `timeout` of `run` limits a file only on Node 20; on Node 24 it limits each test.
subscribe("child_process", ({ process: child }) => {
  const timer = setTimeout(() => {
    console.error(`${child.spawnargs.at(-1)} is killed: it has not ended within ${FILE_MS_MAX / 60_000} minutes`);
    child.kill("SIGKILL");
  }, FILE_MS_MAX);
  child.once("exit", () => clearTimeout(timer));
  timer.unref();
});

const results = [];
let counted = processorSeconds();
run({ files, concurrency: Number(jobs) })
  .on("test:fail", ({ todo }) => {
    if (todo === undefined || todo === false) process.exitCode = 1;
  })
  .on("test:complete", ({ name, file, details }) => {
    if (file === undefined || resolve(name) !== file) return; // a test in a file, not the file
    // Files end one after the other, so what has been added since the last one belongs to this one.
    const sum = processorSeconds();
    results.push({ name: relative(compiled, file), seconds: details.duration_ms / 1000, processor: sum - counted });
    counted = sum;
  })
  .compose(spec)
  .on("end", () => {
    if (results.length <= SLOWEST_SHOWN) return;
    const slowest = results.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_SHOWN);
    console.log(
      `\nthe slowest of ${results.length} files in seconds, and processor time (${counted.toFixed(0)} s in all):`,
    );
    for (const { name, seconds, processor } of slowest)
      console.log(`${seconds.toFixed(1).padStart(7)} ${processor.toFixed(1).padStart(7)}  ${name}`);
  })
  .pipe(process.stdout);
