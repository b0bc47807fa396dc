/** Command lines that are run with both `etcdctl` and `walnut`, and how their output is compared. */
import { runClientCommand } from "../../src/main/dispatch/run-client.ts";
import type { CommandIo } from "../../src/cli/io/command-io.ts";

export interface CommandLine {
  readonly args: readonly string[];
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
}

export interface CommandOutput {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Splits a command line at its spaces. `_` stands for a space in an argument, `~` for nothing. */
export const line = (text: string, input?: string): CommandLine => ({
  args:
    text === "" ? [] : text.split(" ").map((word) => word.replaceAll("_", " ").replaceAll("~", "")),
  ...(input === undefined ? {} : { input }),
});

const FORMATS = ["simple", "json", "fields", "protobuf", "table", "nuts"];
export const inAllFormats = (text: string): CommandLine[] =>
  FORMATS.map((format) => line(`${text} -w ${format}`));

/** An environment without a terminal, and the output that was written to it. */
export function testEnvironment({ input = "", env = {} }: Pick<CommandLine, "input" | "env">): {
  readonly environment: CommandIo;
  readonly output: () => Pick<CommandOutput, "stdout" | "stderr">;
} {
  const out: Uint8Array[] = [];
  let stderr = "";
  const environment: CommandIo = {
    env,
    isNamedEtcdctl: true,
    stdin: async function* () {
      await Promise.resolve();
      yield Buffer.from(input);
    },
    setEcho: () => undefined,
    out: (data) => out.push(Buffer.from(data)),
    outPaced: (data) => Promise.resolve(void out.push(Buffer.from(data))),
    err: (text) => {
      stderr += text;
    },
    argumentBytes: (argument) => Buffer.from(argument),
    run: () => Promise.resolve({ message: "no processes are started here", exitCode: 1 }),
    onInterrupt: () => () => undefined,
    every: () => () => undefined,
    now: () => performance.now(),
    resolveSrv: () => Promise.resolve("no names are looked up here"),
  };
  return { environment, output: () => ({ stdout: Buffer.concat(out).toString(), stderr }) };
}

/** Runs a `walnut` command in this process. */
export async function runInProcess(line: CommandLine): Promise<CommandOutput> {
  const { environment, output } = testEnvironment(line);
  const code = await runClientCommand(line.args, environment);
  return { code, ...output() };
}

/**
 * The output without times, sizes and log indexes, and without etcdctl's log and usage text and
 * Walnut's hints.
 */
export function normalized({ code, stdout, stderr }: CommandOutput): string {
  const errors = stderr
    .split("\n")
    .filter((text) => /^(Error|Failed|In etcd|Warning: Keys|127\.0\.0\.1)/.test(text));
  const text = `exit ${code}\n${stdout}${errors.length === 0 ? "" : `stderr:\n${errors.join("\n")}`}`;
  return text
    .replace(/\b\d+(\.\d+)?(ns|µs|ms|s)\b *\|?/g, "TIME")
    // The width of this column depends on the time.
    .replace(/-+\+-+\+-+\+-+\+\n| +TOOK +(?=\|)/g, "-")
    .replace(/\b\d+(\.\d+)? (B|kB|MB)\b/g, "SIZE")
    // The ID of a lease if the server chose it, and its remaining TTL.
    .replace(/\blease [0-9a-f]{16} granted with TTL\(TIME\)$/gm, "lease ID granted with TTL(TIME)")
    .replace(/"(ID|id)" ?: ?\d{15,}/g, '"$1":ID')
    .replace(/"(ttl|TTL)" ?: ?\d{4}\b/g, '"$1":SECONDS')
    .replace(/"(raftIndex|raftAppliedIndex|RaftIndex|RaftAppliedIndex)" ?: ?\d+/g, '"$1":N')
    .replace(/"(dbSize|dbSizeInUse|DBSize|DBSizeInUse)" ?: ?\d+/g, '"$1":SIZE')
    .replace(/((?:true|false), \d+, |(?:true|false) \| +\d+ \| +)\d+(, | \| +)\d+/g, "$1N$2N");
}
