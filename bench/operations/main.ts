/**
 * The CPU time that the shipped executable and real etcd take for each kind of request, at a usual
 * size and at ten times that. Each row is reported twice: its first run, and its cost on warm
 * members. `schedule.ts` has the rule.
 *
 *     npm run bench -- operations [--only SCENARIO,…] [--rows PATTERN] [--sizes 1,10]
 *         [--batch-ms 200] [--executable FILE] [--write | --check]
 *
 * The scenarios are ranges, deletes, inserts, long-keys, versions, values, txns, leases, expiry,
 * one-lease, watchers, overlaps, resumes, locks, permissions, users, tokens, jwt, maintenance,
 * connections and gateway. `--rows` is a regular expression for the titles of the rows.
 * `--batch-ms` is the CPU time for which a call is repeated; with a short batch, more of it goes to
 * V8's compiler. The executable is built from the last `npm run build`, unless `--executable` names
 * one. Size 10 needs a limit of 6,000 open files.
 *
 * `--write` stores all rows; it fails if other programs use the machine before or after a scenario.
 * `--check` measures with the stored sizes and batch, and fails if a warm ratio is more than twice
 * the stored one in three measurements.
 */
import { parseArgs } from "node:util";
import { reference, type ServerBinary } from "../../test/support/binaries.ts";
import { TestServers } from "../../test/support/servers.ts";
import { executableToMeasure } from "../executable.ts";
import { describeMachine } from "../figures.ts";
import { requireIdleMachine } from "../idle-machine.ts";
import { storedResults, storeResults } from "./results.ts";
import { counterpartOf, findRegressions, ratioOf, type Row, summaryOf, tableOf } from "./rows.ts";
import { compareOn } from "./run.ts";
import { SCENARIOS } from "./scenarios/all.ts";
import { WARM_UP_RUNS } from "./schedule.ts";

/** Below it, some scenarios have too few items for their operations. */
const SIZE_MIN = 0.1;

function parseSizes(text = "1,10"): number[] {
  const sizes = text.split(",").map(Number);
  if (
    sizes.every(
      (size, i) => Number.isFinite(size) && size >= SIZE_MIN && size > (sizes[i - 1] ?? 0),
    )
  ) {
    return sizes;
  }
  throw new Error(
    `--sizes must be ascending numbers from ${SIZE_MIN} on, such as 1,10, not ${text}`,
  );
}

function parseBatchMs(text = "200"): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new Error(`--batch-ms must be a positive integer, not ${text}`);
}

async function measure(scenario: string): Promise<Row[]> {
  const began = performance.now();
  const rows = await compareOn(scenario, walnut, {
    rows: pattern,
    sizes,
    batchMs,
    warmUpRuns: WARM_UP_RUNS,
  });
  console.error(
    `${scenario}: ${rows.length} rows in ${Math.round((performance.now() - began) / 1000)} s`,
  );
  if (values.write) await requireIdleMachine();
  return rows;
}

async function check(rows: readonly Row[], storedRows: readonly Row[]): Promise<void> {
  const regressions = await findRegressions(rows, storedRows, (scenario) => {
    console.error(`${scenario} has a row that seems much worse, and is measured again`);
    return measure(scenario);
  });
  for (const row of regressions) {
    const [now, before] = [row, counterpartOf(row, storedRows)!].map((each) =>
      ratioOf(each).toFixed(2),
    );
    console.error(
      `${row.scenario}, size ${row.size}, '${row.title}': the ratio has risen from ${before} to ${now}`,
    );
    process.exitCode = 1;
  }
  if (regressions.length === 0) console.log("No row is much worse than the stored one.");
}

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    rows: { type: "string" },
    sizes: { type: "string" },
    "batch-ms": { type: "string" },
    executable: { type: "string" },
    write: { type: "boolean", default: false },
    check: { type: "boolean", default: false },
  },
});
const known = Object.keys(SCENARIOS);
const names = values.only?.split(",") ?? known;
const unknown = names.find((name) => !known.includes(name));
if (unknown !== undefined) {
  throw new Error(`--only has no scenario '${unknown}': choose from ${known.join(", ")}`);
}
if (values.write && (values.check || (values.only ?? values.rows) !== undefined)) {
  throw new Error("--write replaces all stored rows: run it without --only, --rows and --check");
}
if (values.check && (values.sizes ?? values["batch-ms"]) !== undefined) {
  throw new Error("--check measures as the stored run did: run it without --sizes and --batch-ms");
}
const pattern = new RegExp(values.rows ?? "");
const stored = values.check ? storedResults() : undefined;
const { sizes, batchMs } = stored ?? {
  sizes: parseSizes(values.sizes),
  batchMs: parseBatchMs(values["batch-ms"]),
};

if (values.write) await requireIdleMachine();
const [machine, executable] = await TestServers.with(
  async ({ folder }) =>
    [await describeMachine(folder), await executableToMeasure(values.executable, folder)] as const,
);
const walnut: ServerBinary = { name: "walnut", family: "walnut", command: [executable] };
const rows: Row[] = [];
for (const name of names) rows.push(...(await measure(name)));
if (rows.length === 0) throw new Error(`no title of a row matches --rows ${values.rows}`);
console.log([machine, tableOf(rows, reference().name), summaryOf(rows)].join("\n\n"));
if (values.write) storeResults({ machine, sizes, batchMs, rows });
if (stored !== undefined) await check(rows, stored.rows);
