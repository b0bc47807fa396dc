/**
 * The backup with real processes and a real S3 server: `npm run campaign -- backup`. It checks
 * times, so the machine must be idle.
 *
 *     npm run campaign -- backup [SCENARIO...] [--rounds 10] [--rate 2000] [--seconds 300]
 *         [--seed S] [--checkout /BUILT/RELEASE]
 *                                [--store seaweedfs|minio|garage|rclone] [--markers 604800]
 *         [--delay-ms 400]
 *
 * `scripts/install/stores.sh` installs the stores other than SeaweedFS. The scenarios `markers` and
 * `lifecycle` need `--store minio`.
 */
import { parseArgs } from "node:util";
import { chooseSeed } from "../../../support/random.ts";
import { lag } from "./lag.ts";
import { lifecycle } from "./lifecycle.ts";
import { markers } from "./markers.ts";
import { outage } from "./outage.ts";
import { requests } from "./requests.ts";
import type { Scenario } from "./scenario.ts";
import { Site } from "./site.ts";
import { STORES } from "./stores/all.ts";
import { totalLoss } from "./total-loss.ts";
import { transfers } from "./transfers.ts";
import { twoClusters } from "./two-clusters.ts";
import { upgrade, upgradeStopped } from "./upgrade.ts";

const SCENARIOS = new Map<string, Scenario>([
  ["total-loss", totalLoss],
  ["outage", outage],
  ["two-clusters", twoClusters],
  ["upgrade", upgrade],
  ["upgrade-stopped", upgradeStopped],
  ["transfers", transfers],
  ["lag", lag],
  ["requests", requests],
  ["markers", markers],
  ["lifecycle", lifecycle],
]);
const MINIO_ONLY = new Set(["markers", "lifecycle"]);

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "10" },
    rate: { type: "string", default: "2000" },
    seconds: { type: "string", default: "300" },
    seed: { type: "string" },
    checkout: { type: "string" },
    store: { type: "string", default: "seaweedfs" },
    markers: { type: "string" },
    "delay-ms": { type: "string" },
  },
});
const startStore = STORES.get(values.store);
if (startStore === undefined) {
  throw new Error(`no store "${values.store}": choose of ${[...STORES.keys()].join(", ")}`);
}
const names = [...SCENARIOS.keys()].filter(
  (name) => values.store === "minio" || !MINIO_ONLY.has(name),
);
const unknown = positionals.find((name) => !names.includes(name));
if (unknown !== undefined) {
  throw new Error(`no scenario "${unknown}" for ${values.store}: choose of ${names.join(", ")}`);
}
const options = {
  rounds: Number(values.rounds),
  perSecond: Number(values.rate),
  seconds: Number(values.seconds),
  checksTimes: true,
  electionMs: 1000,
  seed: chooseSeed(values.seed),
  checkout: values.checkout,
  markers: values.markers === undefined ? undefined : Number(values.markers),
  delayMs: values["delay-ms"] === undefined ? undefined : Number(values["delay-ms"]),
  print: (text: string) => console.log(text),
};
for (const name of positionals.length > 0 ? positionals : names) {
  console.log(`${name} on ${values.store}, seed ${options.seed}`);
  try {
    await Site.with((site) => SCENARIOS.get(name)!(site, options), { startStore });
    console.log(`${name}: passed\n`);
  } catch (error) {
    console.error(`${name}: FAILED`, error);
    process.exitCode = 1;
  }
}
