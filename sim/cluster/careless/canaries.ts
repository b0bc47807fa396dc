/** Each of these bugs takes out one safeguard against an operator's mistake. See `../canaries.ts`. */
import type { Canary } from "../canaries.js";
import { carelessPlanOf, type Mistake } from "./plan.js";

type Change = readonly [file: string, find: string, replace: string];

const MEMBERS = "autopilot/members";
const RETURN = `${MEMBERS}/decide-return`;

/** It gets only the seeds with this mistake. */
function canary(name: string, what: string, mistake: Mistake, ...changes: readonly Change[]): Canary {
  return {
    name: `careless-${name}`,
    what,
    careless: (seed) => carelessPlanOf(seed).rounds.some((round) => round.mistake === mistake),
    changes: changes.map(([file, find, replace]) => ({ file: `src/${file}.js`, find, replace })),
  };
}

export const CARELESS_CANARIES: readonly Canary[] = [
  canary("flag-forces", "a left-over --force-new-cluster is obeyed although the others run", "left-over-force", [
    RETURN,
    "?? needlessForce(facts)",
    "",
  ]),
  canary("newer-files-go", "a member that is ahead of a forced cluster gives up its files", "lost-quorum", [
    "autopilot/decide-set-aside",
    "!isContained(relate(known, other))",
    "false",
  ]),
  canary("one-list-decides", "the leader's list alone removes voters", "wrong-list", [
    `${MEMBERS}/decide-change`,
    "|| !isListOfMajority(facts)",
    "",
  ]),
  canary("existing-founds", "an empty member founds a cluster despite the state existing", "wiped-with-own-list", [
    `${MEMBERS}/decide-arrival`,
    "if (!mayFound)",
    "if (false)",
  ]),
  canary("replaced-serves", "files that a restore has replaced are served again", "volumes-vanish", [
    RETURN,
    'case "replaced":',
    'case "replaced": return undefined;',
  ]),
  canary("behind-serves", "a member that is behind its backup serves", "old-copies", [
    RETURN,
    "return whenBehind(facts, backup);",
    "return undefined;",
  ]),
  canary("survivor-skips-backup", "a survivor goes on without the newer entries of the backup", "lost-quorum", [
    RETURN,
    "return whenBehind(facts, backup);",
    "return facts.isOnlyVoter ? whenBehind(facts, backup) : undefined;",
  ]),
  canary("clone-takes-backup", "an idle owner does not answer its clone", "clone", [
    "backup/continuous/owner-check",
    "if (this.#maybeOwner() === undefined)",
    "if (true)",
  ]),
  canary("rejection-is-quiet", "a cluster that has lost its backup does not ask for a person", "clone", [
    `${MEMBERS}/members-part`,
    "if (rejection !== undefined)",
    "if (false)",
  ]),
  canary("clock-selects", "a restore to a time believes the clock", "wrong-clock", [
    "backup/continuous/reading/wrong-clocks",
    "if (!wasSetBack && isInOrder(outline))",
    "if (true)",
  ]),
  canary("clock-deletes", "the retention believes the clock", "wrong-clock", [
    "backup/continuous/writing/keeper/decide-upkeep",
    "name.index <= expiredIndex && ",
    "",
  ]),
];
