/**
 * Applies faults that overlap or follow each other, and grades the explanations of `doctor` by what
 * the simulation did.
 */
import { electionsOf } from "../../../src/server/reports/incidents/elections.ts";
import { byClock } from "../../../src/server/reports/incidents/events.ts";
import { incidentsOf, type Incident } from "../../../src/server/reports/incidents/incidents.ts";
import { Records } from "../../../src/server/reports/incidents/records.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { FAULTS } from "./faults.ts";
import { LOOK_MS, Site } from "./site.ts";

/**
 * A leader without a quorum steps down after up to two election timeouts, and its last follower
 * needs two more.
 */
const EFFECT_MS_MAX = 4000;
/**
 * A recorded stall may begin this long before its fault: it includes an earlier delay of up to half
 * an election timeout and two ticks.
 */
const ONSET_MS = 700;
/**
 * One stall may span two faults. Its cause must explain 60 % of it, so that cause may have begun
 * within the rest.
 */
const UNEXPLAINED_SHARE = 0.4;

export interface Graded {
  readonly elections: number;
  readonly explained: number;
  /** The wrong sentences, and the story of the run. */
  readonly wrong: readonly string[];
  readonly story: string;
}

export async function runIncidentSeed(seed: number): Promise<Graded> {
  const site = new Site(new SeededRandom(seed));
  const { scheduler, hosts } = site;
  const random = site.random.stream("faults");
  await scheduler.run(() => hosts.every(({ machine }) => machine.process?.member !== undefined));
  await site.pass(1200);
  const story: string[] = [];
  let host = random.pick(hosts);
  for (let left = random.between(2, 4); left > 0; left--) {
    const leader = hosts.find(({ member }) => member?.leadership.isLeader) ?? host;
    host = random.pick([story.length > 0 ? host : leader, leader, random.pick(hosts)]);
    const [name, ms] = [random.pick(Object.keys(FAULTS)), random.between(600, 6000)];
    if (host.machine.process !== undefined) {
      story.push(
        `${Math.round(scheduler.now)}: ${name} at ${host.machine.name}${host === leader ? " (leader)" : ""}, ${ms} ms`,
      );
      FAULTS[name]!(site, host, ms);
    }
    await site.pass(random.below(4000));
  }
  const during = grade(site);
  await site.pass(7000);
  const after = grade(site);
  return {
    ...after,
    wrong: [...new Set([...during.wrong, ...after.wrong])],
    story: story.join("; "),
  };
}

function grade(site: Site): Omit<Graded, "story"> {
  const records = site.records().map((record) => byClock(record, site.scheduler.now));
  const elections = electionsOf(new Records(records));
  const isTrue = ({ kind, cause, member, time, ms = 0 }: Incident): boolean => {
    const deeds = site.deeds.filter(
      (deed) => deed.cause === cause && deed.members.includes(member!),
    );
    // A hung disk can delay the start, or lose its record.
    if (kind === "start") return deeds.some(({ from }) => from < time);
    if (kind !== "election") {
      const followsOther = site.deeds.some(
        ({ members, from }) => members[0] === member && Math.abs(from - time) <= ONSET_MS,
      );
      const latest = time + ONSET_MS + (followsOther ? UNEXPLAINED_SHARE * ms : 0);
      return deeds.some(({ from, until }) => from <= latest && until >= time - ONSET_MS);
    }
    // The cause must have begun while the former leader still had its majority.
    const { formerTerm } = elections.find(({ at }) => at === time)!;
    const ledUntil = site.ledUntil.get(formerTerm) ?? time;
    // A follower forgets its leader at once if a cut link refuses connections. That alone does not
    // end the leadership yet.
    const isRefused = site.deeds.some(
      (deed) => deed.cause === "network" && Math.abs(deed.from - ledUntil) <= LOOK_MS,
    );
    const lostAt = Math.min(time, ledUntil + (isRefused ? ONSET_MS : LOOK_MS));
    return deeds.some(({ from, until }) => from <= lostAt && until >= lostAt - EFFECT_MS_MAX);
  };
  const named = incidentsOf(records, 0).filter(
    ({ cause }) => cause !== null && cause !== "unknown",
  );
  return {
    elections: elections.length,
    explained: named.filter(({ kind }) => kind === "election").length,
    wrong: named
      .filter((each) => !isTrue(each))
      .map(({ time, sentence }) => `${Math.round(time)}: ${sentence}`),
  };
}
