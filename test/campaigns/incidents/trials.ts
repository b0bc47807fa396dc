/** Runs the trials on one cluster. `main.ts` starts it in new namespaces and in the run's folder, with the seed, the number of trials and the causes. */
import { writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { SeededRandom } from "../../../src/base/testing/seeded-random.js";
import { walnut } from "../../support/binaries.js";
import { run } from "../../support/tools.js";
import { type Cause, FAULTS, writeListedKeys } from "./faults.js";
import { type Host, ignoreRejection, Site } from "./site.js";
import { hasCause, type Incident, judge } from "./verdict.js";

/** The time without a fault before each trial, and again before `doctor` runs. */
const QUIET_MS = 2_000;
const STALL_MS = 1_500;
const EFFECT_WITHIN_MS = 20_000;
const RIGHT_PERCENT_MIN = 90;

const [seed, trials, only] = process.argv.slice(2) as [string, string, string];
const site = new Site();

/** Waits for an election or a stall, and says whether there was one. */
async function hasEffect(victim: Host, term: number): Promise<boolean> {
  const witness = site.others(victim)[0]!;
  for (const end = performance.now() + EFFECT_WITHIN_MS; performance.now() < end; await pause(50)) {
    const status = await witness.client.status(1_000).catch(ignoreRejection);
    if ((status?.term ?? term) > term || victim.delayMs > STALL_MS) return true;
  }
  return false;
}

/** The elections and stalls that `doctor` reports since a time. Its whole report is kept in the run's folder. */
async function incidentsSince(time: number, trial: number): Promise<Incident[]> {
  const [node, ...args] = walnut().command;
  const endpoints = site.hosts.map(({ url }) => url).join();
  const { code, stdout, stderr } = await run(node!, [...args, "doctor", "--json", "--endpoints", endpoints]);
  if (code === 1) throw new Error(`doctor failed: ${stderr}`);
  writeFileSync(`doctor-${trial}.json`, stdout);
  const { incidents = [] } = JSON.parse(stdout) as { readonly incidents?: readonly Incident[] };
  return incidents.filter((incident) => incident.time >= time && hasCause(incident));
}

/** Plays one trial, and prints its line. */
async function play(trial: number, cause: Cause, random: SeededRandom): Promise<keyof typeof counts> {
  const since = Date.now();
  await pause(QUIET_MS);
  const { leader, term } = await site.healthy();
  const fault = FAULTS[cause];
  const victim = fault.needsLeader !== true && random.oneIn(4) ? random.pick(site.others(leader)) : leader;
  const began = new Date();
  const remove = await fault.apply(victim, site, random);
  const isEffective = await hasEffect(victim, term);
  await pause(random.between(500, 1_500));
  await remove();
  const seconds = ((Date.now() - began.getTime()) / 1000).toFixed(1);
  const after = await site.healthy();
  await pause(QUIET_MS);
  const incidents = await incidentsSince(since, trial);
  const others = fault.stallsAll === true ? site.others(victim).map(({ name }) => name) : [];
  const verdict = isEffective ? judge(incidents, cause, victim.name, others) : "without effect";
  const applied = `${cause} at the ${victim === leader ? "leader" : "follower"} ${victim.name} for ${seconds} s`;
  const effect = after.term > term ? "an election" : isEffective ? "a stall" : "nothing";
  const told = incidents.map((each) => ` [${each.kind} ${each.cause} ${each.member ?? "-"}] ${each.sentence}`);
  console.log(`${trial} ${began.toISOString().slice(11, 23)} ${verdict}: ${applied} caused ${effect}.${told.join("")}`);
  return verdict;
}

console.log(`To repeat: npm run campaign -- incidents --seed ${seed} --trials ${trials} --only ${only}`);
await site.start();
await writeListedKeys((await site.healthy()).leader);
const counts = { right: 0, unknown: 0, wrong: 0, "without effect": 0 };
// The causes are drawn without replacement, so that a short run has each of them too.
const left: Cause[] = [];
for (let trial = 1; trial <= Number(trials); trial++) {
  const random = new SeededRandom(Number(seed)).stream(`trial ${trial}`);
  if (left.length === 0) left.push(...(only.split(",") as Cause[]));
  counts[await play(trial, left.splice(random.below(left.length), 1)[0]!, random)]++;
}
const summary = Object.entries(counts).map(([verdict, count]) => `${count} ${verdict}`);
console.log(`Of ${trials} trials: ${summary.join(", ")}.`);
const isEnough = 100 * counts.right >= RIGHT_PERCENT_MIN * Number(trials);
// The members end with this process, which is the first of their PID namespace.
process.exit(isEnough && counts.wrong + counts["without effect"] === 0 ? 0 : 1);
