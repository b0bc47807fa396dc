// Runs a program on the Node of the packages, or on the one in WALNUT_NODE: benchmarks measure what ships, also in their own process.
//   node scripts/node.mjs FILE [ARGUMENT ...]
import { spawnSync } from "node:child_process";
import { testedNode } from "../dist/test/support/runtime.js";

const node = testedNode();
const { status, error } = spawnSync(node, process.argv.slice(2), {
  env: { ...process.env, WALNUT_NODE: node },
  stdio: "inherit",
});
if (error !== undefined) throw error;
process.exit(status ?? 1);
