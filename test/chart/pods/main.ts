/**
 * Runs the chart's pods under continuous writes. Start it with `npm run campaign -- pods`, which gives it namespaces of its own.
 *
 *     scripts/install-kubernetes.sh --promtool && scripts/install-seaweedfs.sh && scripts/install-etcd.sh && npm run package
 *     npm run campaign -- pods [operations] [mutual-tls] [adoption] [--lag SECONDS]
 *
 * `--lag` is the time for which DNS answers, ConfigMaps and Secrets may be out of date: 5 by default, 30 to 90 in real clusters.
 */
import { mkdirSync, rmSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { PROJECT } from "../../support/binaries.js";
import { adoption } from "./adoption.js";
import { mutualTls } from "./mutual-tls.js";
import { operations } from "./operations.js";
import { Site } from "./site.js";

const SCENARIOS = new Map([
  ["operations", operations],
  ["mutual-tls", mutualTls],
  ["adoption", adoption],
]);
const LOGS = "dist/pod-logs";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { lag: { type: "string", default: "5" } },
});
const unknown = positionals.find((name) => !SCENARIOS.has(name));
if (unknown !== undefined) throw new Error(`no scenario "${unknown}": choose of ${[...SCENARIOS.keys()].join(", ")}`);
if (!(Number(values.lag) > 0)) throw new Error(`--lag ${values.lag}: it must be a number of seconds above 0`);
if (process.ppid !== 1 || Object.keys(networkInterfaces()).join() !== "lo")
  throw new Error("this test changes the network and the mounts: start it with 'npm run campaign -- pods'");

const logs = join(PROJECT, LOGS);
rmSync(logs, { recursive: true, force: true });
mkdirSync(logs);
console.log(`starting Kubernetes; its logs and those of the pods are in ${LOGS}`);
const site = await Site.start({ lagMs: 1000 * Number(values.lag), logs });
for (const name of positionals.length > 0 ? positionals : SCENARIOS.keys()) {
  console.log(name);
  await SCENARIOS.get(name)!(site);
  console.log(`${name}: passed`);
}
process.exit(0); // the nodes never stop
