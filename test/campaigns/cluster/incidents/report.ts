/** Runs `doctor`, checks that its report agrees with itself, and runs the commands in it. */
import { writeFileSync } from "node:fs";
import type { ClusterReport } from "../../../../src/tools/doctor/cluster/judge-cluster.ts";
import { walnut } from "../../../support/binaries.ts";
import { run } from "../../../support/tools.ts";
import type { Site } from "./site.ts";
import type { Incident } from "./verdict.ts";

export type Report = Pick<ClusterReport, "findings" | "verdict"> & {
  readonly members: readonly {
    readonly name: string;
    readonly answers: boolean;
    readonly isLeader?: boolean;
  }[];
  readonly incidents?: readonly Incident[];
};

/** Runs a command line as a report prints it. */
export const shell = (line: string): ReturnType<typeof run> =>
  run("sh", ["-c", line.replace(/^walnut /, '"$@" '), "sh", ...walnut().command]);

/** The whole report is kept in the run's folder. */
export async function askDoctor({ hosts }: Site, name: string): Promise<Report> {
  const { stdout, stderr } = await shell(
    `walnut doctor --json --endpoints ${hosts.map(({ url }) => url).join()}`,
  );
  if (stdout === "") throw new Error(`doctor failed: ${stderr}`);
  writeFileSync(`doctor-${name}.json`, stdout);
  return JSON.parse(stdout) as Report;
}

/** The claims of findings that the table of members in the same report refutes. */
export function contradictionsIn({ members, findings }: Report): string[] {
  const answering = members.filter(({ answers }) => answers);
  const refuted = [
    ...(answering.some(({ isLeader }) => isLeader)
      ? [
          "the cluster has no leader",
          "there is no leader",
          "the quorum is lost:",
          "autopilot continue",
        ]
      : []),
    ...answering.flatMap(({ name }) => [`${name} does not run`, `${name} does not respond:`]),
  ];
  const told = JSON.stringify(findings).toLowerCase();
  return refuted.filter((claim) => told.includes(claim));
}

/**
 * The commands that a report suggests, without the templates, which are for members that are lost
 * for good.
 */
export const commandsIn = ({ findings }: Report): string[] => [
  ...new Set(findings.flatMap(({ steps }) => steps.flatMap(({ commands }) => commands))),
];

export const isDoctor = (command: string): boolean => command.startsWith("walnut doctor ");

/** @returns the commands that have failed. `doctor` has not failed if it warns */
export async function runAll(commands: readonly string[]): Promise<string[]> {
  const failed: string[] = [];
  for (const command of commands) {
    const { code, stderr } = await shell(command);
    if (code !== 0 && !(code === 3 && isDoctor(command))) {
      failed.push(`${command} exits with ${code} ${stderr}`);
    }
  }
  return failed;
}
