/**
 * Prints the Debian packages that a suite needs, and that are not installed. Without a suite, it
 * does so for all tests. `.ci/run` installs them.
 *
 *     node scripts/test/missing-packages.ts [SUITE]
 */
import { ALL_PACKAGES, isMissing } from "./programs.ts";
import { isSuiteName, SUITES } from "./suites.ts";

const [suite] = process.argv.slice(2);
if (suite !== undefined && !isSuiteName(suite)) throw new Error(`there is no suite '${suite}'`);

const neededPackages = suite === undefined ? ALL_PACKAGES : (SUITES[suite].needs.packages ?? []);
for (const name of neededPackages.filter(isMissing)) console.log(name);
