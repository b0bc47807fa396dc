/**
 * The child process of `CommandRunner`: runs one command line after the other, and reports their
 * output as messages.
 */
import { runCommand } from "../../src/main/dispatch/dispatch.ts";

/** Output of the running command, or its end. */
export type CommandMessage =
  | { readonly stream: "stdout" | "stderr"; readonly text: string }
  | { readonly code: number };

const send = (message: CommandMessage): void => void process.send!(message);

for (const stream of ["stdout", "stderr"] as const) {
  process[stream].write = (data: string | Uint8Array): boolean => {
    send({ stream, text: Buffer.from(data).toString() });
    return true;
  };
}

async function runAndReport(args: readonly string[]): Promise<void> {
  const code = await runCommand(args);
  for (const signal of ["SIGINT", "SIGTERM"]) process.removeAllListeners(signal);
  send({ code });
}

process.on("message", (args: readonly string[]) => void runAndReport(args));
