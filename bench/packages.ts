/**
 * The sizes of the packages, and the start of the executable beside that of the checkout, in turns.
 * `npm run bench -- packages [--rounds 15 --write]`, after `npm run package`; `--write` puts the tables into `docs/reference/performance.md`.
 *
 * The first round is not counted: in it the checkout keeps its compiled code, and files get into the system's memory.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { ARM64, PACKAGES, packagesOf, PROJECT } from "../packaging/release.js";
import { type ServerBinary, walnut } from "../test/support/binaries.js";
import { testedNodeVersion } from "../test/support/runtime.js";
import { describeMachine, describeSpread, spread } from "./figures.js";
import { placeReport } from "./report.js";
import { measureStart, START_LABELS, type StartFigures } from "./start-figures.js";

const PAGE = join(PROJECT, "docs/reference/performance.md");
const MARKS = {
  begin: "<!-- packages: what follows is written by `npm run bench -- packages --write` -->",
  end: "<!-- packages: end -->",
};

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "15" }, write: { type: "boolean", default: false } },
});
const rounds = Number(values.rounds);
if (!Number.isInteger(rounds) || rounds < 1)
  throw new Error(`--rounds must be a positive integer, not ${values.rounds}`);
if (!existsSync(PACKAGES.image)) throw new Error("there are no packages: run 'npm run package'");

const machine = describeMachine(tmpdir());
const binaries: readonly ServerBinary[] = [
  { ...walnut(), name: `checkout, Node ${testedNodeVersion()}` },
  { name: "executable", family: "walnut", command: [PACKAGES.executable] },
];
const subjects = binaries.map((binary) => ({ binary, figures: [] as StartFigures[] }));
for (let round = 0; round <= rounds; round++) {
  for (const { binary, figures } of subjects) figures.push(await measureStart(binary, [...binary.command, "version"]));
}

const files = [...Object.values(PACKAGES), ...Object.values(packagesOf(ARM64))].filter(
  (path) => statSync(path, { throwIfNoEntry: false })?.isFile() === true,
);
const report = [
  "| file | MB |",
  "| --- | --- |",
  ...files.map((path) => `| \`${basename(path)}\` | ${(statSync(path).size / 1e6).toFixed(1)} |`),
  "",
  `${machine}. Medians of ${rounds} rounds, with the lowest and the highest value.`,
  "",
  `| lower is better | ${binaries.map(({ name }) => name).join(" | ")} |`,
  "| --- | --- | --- |",
  ...START_LABELS.map(([label, figure]) => {
    const cells = subjects.map(({ figures }) => describeSpread(spread(figures.slice(1).map((each) => each[figure]))));
    return `| ${label} | ${cells.join(" | ")} |`;
  }),
].join("\n");
console.log(report);
if (values.write) {
  writeFileSync(PAGE, placeReport(readFileSync(PAGE, "utf8"), report, MARKS));
  spawnSync("npx", ["oxfmt", PAGE], { cwd: PROJECT });
}
