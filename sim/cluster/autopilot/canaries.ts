/** One bug or more against each law of autopilot. See `../canaries.ts`. */
import type { Canary } from "../canaries.js";
import { SPACE_BUGS } from "./space-canaries.js";

function canary(
  name: string,
  what: string,
  ...changes: readonly (readonly [file: string, find: string, replace: string])[]
): Canary {
  return {
    name: `autopilot-${name}`,
    what,
    autopilot: true,
    changes: changes.map(([file, find, replace]) => ({ file: `src/server/autopilot/${file}.js`, find, replace })),
  };
}

export const AUTOPILOT_CANARIES: readonly Canary[] = [
  canary(
    "founds-after-silence",
    "a member that does not answer counts as empty",
    [
      "survey",
      "return { name, peerUrls, ...found };",
      'return { name, peerUrls, ...(found ?? { report: { process: 1n, name, parts: [], standing: { kind: "empty", agreed: 0n } } }) };',
    ],
    [
      "members/decide-arrival",
      "if (others.every(agrees))",
      "if (others.every((answer) => agrees(answer) || answer.report.process === 1n))",
    ],
  ),
  canary("founds-beside-cluster", "empty members that are a majority found a cluster, although a member has one", [
    "members/decide-arrival",
    "if (running.length === 0)\n        return listsWait(list, others) ?? decideFounding(facts, others);",
    "if (2 * running.length < answers.length && others.every(({ report }) => report !== undefined) && running.length > 0)\n" +
      "        return decideFounding({ ...facts, isExpected: false }, others.filter(({ cluster }) => cluster === undefined));\n" +
      "    if (running.length === 0) return listsWait(list, others) ?? decideFounding(facts, others);",
  ]),
  canary(
    "old-id-again",
    "an empty member takes its old ID after an election",
    ["members/decide-arrival", "?? 0) > 1", "?? 0) > 1e9"],
    ["members/decide-arrival", " || clientUrls.length > 0", ""],
  ),
  canary("old-copy-runs", "a member ignores that another one has seen it further", [
    "members/decide-return",
    "if (known > lastIndex)",
    "if (false)",
  ]),
  canary("evicts-living", "a member is replaced although the leader hears it", [
    "members/decide-change",
    "rivals.find((rival) => !isAlive(facts, rival))",
    "rivals.find((rival) => rival.id !== facts.selfId)",
  ]),
  canary(
    "changes-without-quorum",
    "silent voters count as working",
    ["members/decide-change", "silentMs < facts.timing.workingMs", "silentMs < Infinity"],
    ["members/decide-change", "clientUrls.length > 0 && keptUpMs >= timing.stableMs", "clientUrls.length > 0"],
  ),
  canary("deletes-files", "files are deleted instead of moved", [
    "set-aside",
    "withData.slice(0, -FOLDERS_KEPT)",
    "withData",
  ]),
  canary("repeats-for-ever", "files are moved aside again and again", [
    "decide-set-aside",
    "recent.length >= FOLDERS_KEPT",
    "false",
  ]),
  canary("any-password", "a wrong password of root is accepted", ["members/admissions", "isRight = false;", ""]),
  ...SPACE_BUGS.map((bug) => canary(...bug)),
];
