/**
 * How the commands of etcd 3.6 and 3.7 are compared with Walnut's: what is masked, and how
 * differences are reported.
 */
import assert from "node:assert/strict";
import type { EtcdVersion } from "../../src/base/versions/server.ts";
import { runInProcess, type CommandLine, type CommandOutput } from "./command-lines.ts";
import { run } from "../support/tools.ts";

export const NEWER_VERSIONS = ["3.6", "3.7"] as const satisfies readonly EtcdVersion[];

/** Runs a command line. */
export type Program = (line: CommandLine) => Promise<CommandOutput>;

export function realProgram(path: string): Program {
  return ({ args, input = "", env = {} }) => run(path, args, { input, env });
}

export function walnutProgram(version: EtcdVersion): Program {
  return (line) => runInProcess({ ...line, env: { ...line.env, WALNUT_EMULATE: version } });
}

/**
 * Prepares an output for `normalized`. Tables whose widths depend on times and sizes lose their
 * padding. The protobuf library of 3.7 puts one or two spaces between the fields of an alarm,
 * depending on a hash of the executable.
 */
export function withoutLayout(output: CommandOutput, args: readonly string[]): CommandOutput {
  let stdout = output.stdout.replace(/(memberID:\d+) +alarm/g, "$1 alarm").replace(/\b\d+%/g, "N%");
  if (
    args.includes("table") &&
    ["status", "health", "--cluster"].some((word) => args.includes(word))
  ) {
    stdout = stdout.replaceAll("│", "|").replace(/([ ─-])\1+/g, "$1");
  }
  // After an error in a flag, etcdctl 3.6 prints its usage text to the standard output.
  return { ...output, stdout: stdout.replace(/^NAME:\n[^]*/, "") };
}

/**
 * Fails with all lines whose outputs differ. @param success matches an output that shows that the
 * server was reached
 */
export function assertSameOutputs(
  lines: readonly Pick<CommandLine, "args">[],
  expected: readonly string[],
  found: readonly string[],
  success = /^exit 0$/m,
): void {
  const succeeded = expected.filter((text) => success.test(text)).length;
  assert.ok(
    succeeded > lines.length / 6,
    `only ${succeeded} of ${lines.length} commands succeeded`,
  );
  const differences = lines.flatMap(({ args }, at) =>
    found[at] === expected[at]
      ? []
      : [`${args.join(" ")}\n--- etcd\n${expected[at]!}\n+++ walnut\n${found[at]!}`],
  );
  assert.equal(differences.length, 0, differences.join("\n\n"));
}
