import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { parseArguments } from "../arguments.ts";
import { autopilotOf } from "./autopilot-settings.ts";
import { parseConfigFile } from "../file/config-file.ts";
import { gatherFlags } from "../../gather-flags.ts";

const of = (...args: string[]): ReturnType<typeof autopilotOf> =>
  autopilotOf(parseArguments(args).given);
const ALL = {
  parts: undefined,
  leaderPriority: undefined,
  membersFile: undefined,
  rootPasswordFile: undefined,
};

test("--autopilot stands alone, or names parts", () => {
  assert.deepEqual([of(), of("--autopilot=false")], [undefined, undefined]);
  assert.deepEqual(of("--autopilot", "--name", "m1"), ALL);
  assert.deepEqual(of("--autopilot=space, repair", "--discovery-srv=example.com"), {
    parts: ["space", "repair"],
  });
  assert.deepEqual(
    of("--autopilot=members", "--autopilot-leader-priority=0", "--autopilot-members-file=list"),
    {
      ...ALL,
      parts: ["members"],
      leaderPriority: 0,
      membersFile: resolve("list"),
    },
  );
});

test("variables and keys of the configuration file set the same", async () => {
  for (const variable of ["WALNUT_AUTOPILOT", "ETCD_AUTOPILOT"]) {
    const { given, warnings } = await gatherFlags(new Map(), {
      [variable]: "1",
      [`${variable}_LEADER_PRIORITY`]: "3",
    });
    assert.deepEqual([autopilotOf(given), warnings], [{ ...ALL, leaderPriority: 3 }, []]);
  }
  assert.equal(
    (await gatherFlags(new Map(), { WALNUT_AUTOPILOT_MEMBER_FILE: "x" })).warnings.length,
    1,
  );
  await assert.rejects(
    gatherFlags(new Map(), { WALNUT_AUTOPILOT: "1", ETCD_AUTOPILOT: "0" }),
    /are both set/,
  );
  const inFile = (value: string): unknown =>
    autopilotOf(parseConfigFile(`autopilot: ${value}`, "f").given);
  const two = { parts: ["space", "repair"] };
  assert.deepEqual(["true", "false", "[]", "[space, repair]", "space,repair"].map(inFile), [
    ALL,
    undefined,
    undefined,
    two,
    two,
  ]);
});

test("flags that contradict autopilot are rejected", () => {
  const cases: [string[], RegExp][] = [
    [["--autopilot=spice"], /"spice" is neither space nor members nor repair/],
    [["--autopilot-members-file=f"], /needs --autopilot with the part members/],
    [
      ["--autopilot=space", "--autopilot-leader-priority=2"],
      /needs --autopilot with the part members/,
    ],
    [["--autopilot", "--discovery-srv=example.com"], /--discovery-srv cannot be used/],
    [["--autopilot", "--discovery-endpoints=a:1"], /--discovery-endpoints cannot be used/],
    [
      ["--autopilot", "--autopilot-members-file=f", "--initial-cluster=a=http://a:1"],
      /both list the members/,
    ],
  ];
  for (const [args, message] of cases) {
    assert.throws(() => of(...args), { code: "FLAG_INVALID", message });
  }
});
