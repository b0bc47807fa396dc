/**
 * What the start of a server and of a command costs, for Walnut and etcd in turns.
 * `npm run bench -- start [--rounds 9]`
 *
 * The first round is not counted: in it Walnut keeps its compiled code, and files get into the system's memory.
 */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { reference, walnut } from "../test/support/binaries.js";
import { testedNode } from "../test/support/runtime.js";
import { describeMachine, readable, spread } from "./figures.js";
import { cpuMsOf, measureStart, START_LABELS, type StartFigures, versionCommands } from "./start-figures.js";

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "9" } },
});
const rounds = Number(values.rounds);
if (!Number.isInteger(rounds) || rounds < 1)
  throw new Error(`--rounds must be a positive integer, not ${values.rounds}`);
const machine = describeMachine(tmpdir());
const versions = versionCommands();
const subjects = [reference(), walnut()].map((binary) => ({ binary, figures: [] as StartFigures[] }));
const emptyProgramCpuMs: number[] = [];
for (let round = 0; round <= rounds; round++) {
  for (const { binary, figures } of subjects) figures.push(await measureStart(binary, versions.get(binary.family)!));
  emptyProgramCpuMs.push(cpuMsOf([testedNode(), "--eval", "0"]));
}

const medianOf = (all: readonly number[]): number => spread(all.slice(1)).median;
const lines = [
  `${machine}. Medians of ${rounds} rounds; the servers take turns. An empty Node program takes ${readable(medianOf(emptyProgramCpuMs))} ms of CPU.`,
  "",
  `| lower is better | ${subjects.map(({ binary }) => binary.name).join(" | ")} |`,
  `| --- | ${subjects.map(() => "---").join(" | ")} |`,
  ...START_LABELS.map(([label, figure]) => {
    const medians = subjects.map(({ figures }) => readable(medianOf(figures.map((each) => each[figure]))));
    return `| ${label} | ${medians.join(" | ")} |`;
  }),
];
console.log(lines.join("\n"));
