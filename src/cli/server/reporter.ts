/**
 * Messages of the server for a person: where it listens and what to try next, and why it ends.
 *
 * Log collectors parse every line of standard output and standard error as JSON, and containers
 * join the two. So text is written only to a terminal with the default log, or where the log is
 * written to files alone. Elsewhere, and on a terminal under the name `etcd`, the message is a line
 * of the log.
 */
import { withoutPasswords } from "../given-passwords.ts";
import { escapeLine, escapeLines } from "../../base/display/control-characters.ts";
import { CodedError, describeError } from "../../base/errors.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import type { Log } from "../../base/platform/log.ts";
import { asErrorLines } from "../../base/platform/node/logging/journal.ts";
import { earlyLog } from "../../base/platform/node/log.ts";
import { writeOutput } from "../output.ts";
import { standsInFor } from "../program-name.ts";
import { isLogOnStream } from "./log-settings.ts";

/** Writes such messages as text or to the log. */
export class Reporter {
  #log: Log | undefined;
  #outputs: readonly string[] = ["default"];
  /** Whether the log is text for the same person, who should not read a failure twice. */
  #isLogForPerson = false;

  /** Sets the log, once it is open, and its `--log-outputs`. */
  useLog(log: Log, outputs: readonly string[], isForPerson: boolean): void {
    this.#isLogForPerson = isForPerson;
    this.#log = log;
    this.#outputs = outputs;
  }

  /** The stream; undefined where text and progress bars must not be written to it. */
  textStream(name: "stdout" | "stderr"): NodeJS.WriteStream | undefined {
    const stream = process[name];
    const isPersonal =
      this.#outputs.includes("default") && stream.isTTY && standsInFor() !== "server";
    return isPersonal || !isLogOnStream(this.#outputs) ? stream : undefined;
  }

  /**
   * Reports that clients are served. @param isDrill whether the cluster directory alone would lead
   * to another cluster
   */
  ready(
    clientUrls: readonly string[],
    dataDir: string,
    clusterDir?: string,
    isDrill = false,
  ): void {
    const endpoint = (clientUrls[0] ?? "").replace("http://", "");
    const served = `Walnut serves etcd's API at ${clientUrls.join(", ")}; its data is in ${dataDir}`;
    const target = [
      ...(clusterDir === undefined ? [] : [`--cluster-dir=${shellWord(clusterDir)}`]),
      ...(clusterDir === undefined || isDrill ? [`--endpoints=${shellWord(endpoint)}`] : []),
    ].join(" ");
    const command = `walnut put greeting hello ${target}`;
    const other = clusterDir === undefined ? "   (or use etcdctl)" : "";
    const lines = [
      "",
      escapeLine(served),
      `Try:  ${command}${other}`,
      `      walnut get greeting ${target}`,
      `      walnut open ${target} --browser`,
      "Stop it with Ctrl-C.",
    ];
    if (this.textStream("stdout") === undefined) this.#log?.info(served, { try: command });
    else writeOutput(`${lines.join("\n")}\n`);
  }

  /** Reports why the process ends, or why it does not start. */
  failure(message: string, error: unknown): void {
    const stderr = this.textStream("stderr");
    const isBug = error instanceof Error && !(error instanceof CodedError);
    const sentence = withoutPasswords(describeError(error));
    const stack = isBug ? { stacktrace: withoutPasswords(error.stack ?? sentence) } : {};
    if ((this.#log !== undefined && !this.#isLogForPerson) || stderr === undefined) {
      (this.#log ?? earlyLog()).error(message, { error: sentence, ...stack });
    }
    stderr?.write(asErrorLines(escapeLines(`walnut: ${stack.stacktrace ?? sentence}\n`)));
  }
}
