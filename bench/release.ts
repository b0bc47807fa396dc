/**
 * Fails if this build needs over 10 % more CPU time than the last release under some load.
 *
 *     npm run bench -- release [--rounds 3] [--release BUILD] [--tested BUILD]
 *
 * A build is a commit, or the path of a built checkout.
 */
import { parseArgs } from "node:util";
import { PROJECT } from "../test/support/binaries.ts";
import { describeMachine } from "./figures.ts";
import { compareBuilds, lastRelease, tableOfRatios, withBuild } from "./last-release.ts";
import { LoadGenerator } from "./load/generator.ts";

const RATIO_MAX = 1.1;

const { rounds, release, tested } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    release: { type: "string", default: lastRelease() },
    tested: { type: "string", default: PROJECT },
  },
}).values;
if (!/^[1-9]\d*$/.test(rounds)) {
  throw new Error(`--rounds must be a positive integer, not ${rounds}`);
}

console.log(await describeMachine(PROJECT));
const generator = new LoadGenerator();
const ratios = await withBuild(tested, (newer) =>
  withBuild(release, (older) => compareBuilds(generator, [newer, older], Number(rounds))),
);
await generator.stop();
console.log(tableOfRatios(ratios, release));
for (const [title, { median }] of Object.entries(ratios)) {
  if (median <= RATIO_MAX) continue;
  console.error(`${title}: ${Math.round(100 * (median - 1))} % more CPU time than ${release}`);
  process.exitCode = 1;
}
