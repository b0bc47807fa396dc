/**
 * A person who does what a finding says. The operator knows the machines, but not which states were
 * set up.
 */
import {
  type Finding,
  isAlternative,
  type Step,
} from "../../../../../src/tools/doctor/cluster/finding.ts";
import { isDoctor, runAll } from "../report.ts";
import type { Machine, Machines } from "./machines.ts";
import { FILLER } from "./states.ts";

/**
 * `impossible`: the step needs something that does not exist. `no effect`: it was done already, or
 * is not understood.
 */
export type Result = "done" | "impossible" | "no effect";

/** @param named the machines in the first group of the phrase */
type Action = (site: Machines, named: readonly Machine[]) => Promise<Result> | Result;

/**
 * What the operator does by hand. A step without such a phrase is followed only by running its
 * commands.
 */
const PHRASES: readonly (readonly [RegExp, Action])[] = [
  [/^Start the members that are down/, (site) => start(site.all)],
  [
    /^Start (?:the member at )?(\S+) with [^.]*empty data directory/,
    (_, named) => start(named, true),
  ],
  [/^Start (?:the member at )?(\S+(?:(?: and|(?<=,)) \S+)*)/, (_, named) => start(named)],
  [/^Stop (.*), left over/, (_, named) => stop(named)],
  [/^Restart .* on the newest data/, () => "impossible"], // the operator has no other disks
  [
    /^Mount the share|^Check the directory's disk|^Read the backup's error/,
    (site) => (site.mountStore(true) ? "done" : "no effect"),
  ],
  [
    /stop all members, move their data directories away, and start them/,
    (site) => stop(site.all).then(() => start(site.all, true)),
  ],
  [
    /Delete keys/,
    ({ all }) =>
      runCommands([
        `walnut del --prefix ${FILLER} --endpoints ${all.map(({ url }) => url).join()}`,
      ]),
  ],
];

async function start(machines: readonly Machine[], asEmpty = false): Promise<Result> {
  const stopped = machines.filter(({ isRunning }) => !isRunning);
  for (const machine of stopped) {
    if (asEmpty) machine.moveDataAway();
    await machine.start();
  }
  return stopped.length > 0 ? "done" : "no effect";
}

async function stop(machines: readonly Machine[]): Promise<Result> {
  const running = machines.filter(({ isRunning }) => isRunning);
  await Promise.all(running.map((machine) => machine.stop("SIGTERM")));
  return running.length > 0 ? "done" : "no effect";
}

async function runCommands(commands: readonly string[]): Promise<Result> {
  const failures = await runAll(commands);
  for (const failure of failures) console.error(failure);
  return commands.length > 0 && failures.length === 0 ? "done" : "no effect";
}

function commandsOf({ template = [], commands }: Step): string[] {
  const orders = template
    .filter((line) => line.startsWith("walnut autopilot "))
    .map((line) => `${line} --yes`);
  return [...orders, ...commands.filter((command) => !isDoctor(command))];
}

/** False for a step that only says to wait or to read. */
export const asksForAction = (step: Step): boolean =>
  commandsOf(step).length > 0 || PHRASES.some(([phrase]) => phrase.test(step.title));

async function take(site: Machines, step: Step): Promise<Result> {
  const ran = await runCommands(commandsOf(step));
  for (const [phrase, act] of PHRASES) {
    const [found, names = ""] = phrase.exec(step.title) ?? [];
    const named = site.all.filter(({ name, url, peerUrl }) =>
      [name, url, peerUrl].some((each) => names.includes(each)),
    );
    if (found !== undefined) return act(site, named);
  }
  return ran;
}

/** Takes the first step. Only if that is impossible, takes the first action of the alternative. */
export async function follow(
  site: Machines,
  { steps }: Finding,
): Promise<{ result: Result; step: Step | undefined }> {
  const [first] = steps;
  const result = first === undefined ? "no effect" : await take(site, first);
  const other = steps.find(
    (step, i) => steps.slice(0, i + 1).some(isAlternative) && asksForAction(step),
  );
  return result === "impossible" && other
    ? { result: await take(site, other), step: other }
    : { result, step: first };
}
