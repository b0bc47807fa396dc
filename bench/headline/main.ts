/**
 * Compares the shipped executable with real etcd under the load that real clients bring: `npm run
 * bench`.
 *
 *     npm run bench -- headline [--only GROUP,…] [--rounds 3] [--seconds 3] [--pods 300]
 *         [--executable FILE] [--profile FOLDER] [--write]
 *
 * By default it measures the groups of rows that the manual shows: puts-three, secure-calls,
 * one-member, list, plane-three, failover, recommended, connections, busy and limited. `--only`
 * also accepts idle, ordinary, plane, crowd, puts, slow-disk and rest. `limited` needs root, and
 * `slow-disk` also needs nbdkit and nbdfuse. A row that cannot be measured says why.
 *
 * The servers take turns in every round. `recommended` always has one round. The executable is
 * built from the last `npm run build`, unless `--executable` names one. `--profile` runs that build
 * on Node with `--cpu-prof` instead, which changes the figures, and writes the profiles to
 * FOLDER/GROUP.
 *
 * `--write` puts the rows of each measured group into the manual, and some into the README; it
 * fails if other programs use the machine before or after any load.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { reference, type ServerBinary, walnut } from "../../test/support/binaries.ts";
import { TestServers } from "../../test/support/servers.ts";
import { executableToMeasure } from "../executable.ts";
import { describeMachine } from "../figures.ts";
import { requireIdleMachine } from "../idle-machine.ts";
import { LoadGenerator } from "../load/generator.ts";
import { NotMeasured, type Setting } from "./group.ts";
import { GROUPS, MANUAL_GROUPS } from "./groups.ts";
import { publish, reportOf, type Result } from "./results.ts";
import { type Outcome, rowsOf } from "./rows.ts";

const NAMES = Object.keys(GROUPS);
/** A round of this group takes over ten minutes, so it runs once, whatever `--rounds` says. */
const LONG_GROUP = "recommended";

async function measure(
  name: string,
  ours: ServerBinary,
  setting: Omit<Setting, "binary">,
): Promise<Outcome> {
  const outcome = { etcd: [] as unknown[], walnut: [] as unknown[] };
  const sides = [reference(), ours];
  const roundCount = name === LONG_GROUP ? 1 : rounds;
  for (let round = 1; round <= roundCount; round++) {
    for (const binary of round % 2 === 1 ? sides : sides.toReversed()) {
      process.stderr.write(`${name}, round ${round} of ${roundCount}, ${binary.name}: `);
      const began = performance.now();
      try {
        outcome[binary.family].push(await GROUPS[name]!.measure({ ...setting, binary }));
      } catch (error) {
        if (!(error instanceof NotMeasured)) throw error;
        console.error(`not measured; it ${error.message}`);
        return error.message;
      }
      const rounded = (_: string, value: unknown): unknown =>
        typeof value === "number" ? +value.toPrecision(3) : value;
      console.error(
        `${JSON.stringify(outcome[binary.family].at(-1), rounded)} in ${Math.round((performance.now() - began) / 1000)} s`,
      );
      if (values.write) await requireIdleMachine();
    }
  }
  return outcome;
}

/**
 * The command of the Walnut to measure. The executable takes no flags of Node, so it cannot write a
 * profile.
 */
async function walnutCommand(scratch: string): Promise<readonly string[]> {
  if (values.profile !== undefined) return walnut().command;
  return [await executableToMeasure(values.executable, scratch)];
}

async function besideEtcd(name: string): Promise<Pick<Result, "rows" | "remark">> {
  const ours: ServerBinary =
    values.profile === undefined
      ? { name: "walnut", family: "walnut", command }
      : walnut(["--cpu-prof", `--cpu-prof-dir=${resolve(values.profile, name)}`]);
  const outcome = await measure(name, ours, { walnut: command, generator, seconds, pods });
  const remark =
    typeof outcome === "string" ? undefined : GROUPS[name]!.remark?.(outcome.etcd, outcome.walnut);
  return { rows: rowsOf(GROUPS[name]!, outcome), remark };
}

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    executable: { type: "string" },
    profile: { type: "string" },
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "3" },
    pods: { type: "string", default: "300" },
    write: { type: "boolean", default: false },
  },
});
const [rounds, seconds, pods] = (["rounds", "seconds", "pods"] as const).map((name) => {
  if (/^[1-9]\d*$/.test(values[name])) return Number(values[name]);
  throw new Error(`--${name} must be a positive integer, not ${values[name]}`);
}) as [number, number, number];
const names = values.only?.split(",") ?? MANUAL_GROUPS;
const unknown = names.find((name) => !NAMES.includes(name));
if (unknown !== undefined) {
  throw new Error(`--only has no group '${unknown}': choose from ${NAMES.join(", ")}`);
}
const unpublished = names.find((name) => !MANUAL_GROUPS.includes(name));
if (values.write && unpublished !== undefined) {
  throw new Error(`the manual does not show the group '${unpublished}': run it without --write`);
}
if (values.write && values.profile !== undefined) {
  throw new Error("--write needs the figures of the executable: run it without --profile");
}
if (values.profile !== undefined && values.executable !== undefined) {
  throw new Error("an executable cannot write a profile: run --profile without --executable");
}

if (values.write) await requireIdleMachine();
const [machine, command] = await TestServers.with(
  async ({ folder }) => [await describeMachine(folder), await walnutCommand(folder)] as const,
);
const method = `${machine}. ${rounds === 1 ? "One round" : `Medians and ranges of ${rounds} rounds`}, with \`--seconds ${seconds} --pods ${pods}\`.`;
const results: Result[] = [];
const generator = new LoadGenerator();
try {
  for (const group of names) {
    results.push({ group, method, ...(await besideEtcd(group)) });
    if (values.write) publish(results.at(-1)!, MANUAL_GROUPS, reference().name);
  }
} finally {
  await generator.stop();
}
console.log(reportOf(results, reference().name));
