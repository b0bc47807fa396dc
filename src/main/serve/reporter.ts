/**
 * Tells a person where the server listens and what to try next, or why it ends.
 *
 * Plain text can break a log collector. Collectors parse every line of standard output and standard
 * error as JSON, and containers join the two streams. So a message is written as text only if:
 *
 * - the stream is a terminal, the log has its default output, and the program does not run under
 *   the name `etcd`; or
 * - the log is written to files alone, so that the streams are free.
 *
 * In all other cases, the message is a line of the log.
 */
import { escapeLine, escapeLines } from "../../base/display/control-characters.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { CodedError, describeError } from "../../base/errors.ts";
import type { Log } from "../../base/platform/log.ts";
import { earlyLog } from "../../base/platform/node/log.ts";
import { asErrorLines } from "../../base/platform/node/logging/journal.ts";
import { withoutPasswords } from "../../config/environment/given-passwords.ts";
import { writeOutput } from "../../cli/io/output.ts";
import { standsInFor } from "../../config/environment/program-name.ts";
import { isLogOnStream } from "../../config/server/settings/log-settings.ts";

/** Writes the server's messages for a person, as text or to the log. */
export class Reporter {
  /** Undefined until the settings are read and the log is open. */
  #log: Log | undefined;
  #logOutputs: readonly string[] = ["default"];
  /** Whether the log is text on the same terminal, where a failure should not appear twice. */
  #isLogForPerson = false;

  /** Call it once the log is open. `outputs` is the value of `--log-outputs`. */
  useLog(log: Log, outputs: readonly string[], isForPerson: boolean): void {
    this.#log = log;
    this.#logOutputs = outputs;
    this.#isLogForPerson = isForPerson;
  }

  /** Returns a standard stream, or undefined if no text or progress bar may be written to it. */
  textStream(name: "stdout" | "stderr"): NodeJS.WriteStream | undefined {
    const stream = process[name];
    const isReadByPerson =
      this.#logOutputs.includes("default") && stream.isTTY && standsInFor() !== "server";
    return isReadByPerson || !isLogOnStream(this.#logOutputs) ? stream : undefined;
  }

  /**
   * Reports that the member serves clients, and suggests first commands.
   *
   * @param isDrill whether the member is a copy. Its cluster directory alone would then lead a
   *   command to the source cluster, so the commands also name the endpoint.
   */
  ready(
    clientUrls: readonly string[],
    dataDir: string,
    clusterDir?: string,
    isDrill = false,
  ): void {
    const connectionFlags: string[] = [];
    if (clusterDir !== undefined) connectionFlags.push(`--cluster-dir=${shellWord(clusterDir)}`);
    if (clusterDir === undefined || isDrill) {
      const endpoint = (clientUrls[0] ?? "").replace("http://", "");
      connectionFlags.push(`--endpoints=${shellWord(endpoint)}`);
    }
    const connection = connectionFlags.join(" ");

    const summary = `Walnut serves etcd's API at ${clientUrls.join(", ")}; its data is in ${dataDir}`;
    const putCommand = `walnut put greeting hello ${connection}`;
    if (this.textStream("stdout") === undefined) {
      this.#log?.info(summary, { try: putCommand });
      return;
    }

    const etcdctlHint = clusterDir === undefined ? "   (or use etcdctl)" : "";
    const lines = [
      "",
      escapeLine(summary),
      `Try:  ${putCommand}${etcdctlHint}`,
      `      walnut get greeting ${connection}`,
      `      walnut open ${connection} --browser`,
      "Stop it with Ctrl-C.",
    ];
    writeOutput(`${lines.join("\n")}\n`);
  }

  /**
   * Reports why the process ends, or why it does not start. An error without a code is a bug, and
   * is reported with its stack trace.
   *
   * @param message the message of the log line. The text on standard error has only the error.
   */
  failure(message: string, error: unknown): void {
    const stderr = this.textStream("stderr");
    const description = withoutPasswords(describeError(error));
    const isBug = error instanceof Error && !(error instanceof CodedError);
    const stacktrace = isBug ? withoutPasswords(error.stack ?? description) : undefined;

    const hasSeparateLog = this.#log !== undefined && !this.#isLogForPerson;
    if (hasSeparateLog || stderr === undefined) {
      const log = this.#log ?? earlyLog();
      log.error(message, { error: description, ...(stacktrace !== undefined && { stacktrace }) });
    }
    stderr?.write(asErrorLines(escapeLines(`walnut: ${stacktrace ?? description}\n`)));
  }
}
