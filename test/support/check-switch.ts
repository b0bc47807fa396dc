/** Runs `walnut check switch` and the commands that it prints, and writes to etcd meanwhile. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { shellWord } from "../../src/base/display/shell-word.ts";
import type { SwitchReport } from "../../src/tools/switch/command/report.ts";
import { walnut } from "./binaries.ts";
import { type Output, run } from "./tools.ts";

/** Runs a line in a shell that has the command `walnut`. */
export function inShell(line: string, cwd = "/", program = walnut().command): Promise<Output> {
  const env = { ETCDCTL_DIAL_TIMEOUT: "20s" }; // for a busy machine
  return run("sh", ["-ec", `walnut() { ${program.map(shellWord).join(" ")} "$@"; }; ${line}`], {
    cwd,
    env,
  });
}

/** The report, whose verdict must agree with the exit code. */
export async function checkSwitch(
  flags: string,
  program?: readonly string[],
): Promise<SwitchReport> {
  const { code, stdout, stderr } = await inShell(
    `walnut check switch --json --command-timeout=30s ${flags}`,
    "/",
    program,
  );
  assert.equal(stderr, "");
  const report = JSON.parse(stdout) as SwitchReport;
  assert.equal(code, { ready: 0, incomplete: 2, warning: 3, critical: 4 }[report.verdict]);
  return report;
}

/** Asserts the codes of all findings but notes, and that nothing was left unchecked. */
export function assertProblems({ findings, checks }: SwitchReport, codes: readonly string[]): void {
  const found = findings.filter(({ severity }) => severity !== "note").map(({ code }) => code);
  assert.deepEqual(
    [...found, ...checks.flatMap(({ notChecked }) => notChecked)],
    codes,
    JSON.stringify({ findings, checks }),
  );
}

/** Calls `write` again and again until `work` has ended. */
export async function underWrites<Result>(
  write: (count: number) => Promise<unknown>,
  work: () => Promise<Result>,
): Promise<Result> {
  const ended = new AbortController();
  const keepWriting = async (): Promise<void> => {
    for (let count = 0; !ended.signal.aborted; await pause(5)) await write(count++);
  };
  return (await Promise.all([work().finally(() => ended.abort()), keepWriting()]))[0];
}
