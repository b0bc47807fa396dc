/**
 * Runs the `--restore-command` of `walnut archive fetch`. This is the user's shell command that
 * downloads one file of an archive. It has the same placeholders as PostgreSQL's
 * `restore_command`.
 */
import { spawn } from "node:child_process";
import { invariant } from "../../base/errors.ts";

/** An error shows at most this many characters from the end of the command's output. */
const OUTPUT_CHARS_MAX = 500;

/**
 * Matches the path of a file in the archive's directory or one level below it. Such a path means
 * the same to a shell inside and outside of quotes, and cannot be taken for a flag.
 */
const PLAIN_PATH = /^(?:\w+\/)?\w[\w.-]*$/;

/**
 * Runs the command for one file. If it fails, the error has its exit code and the end of its
 * output.
 *
 * @param directory the archive's directory, in which the command runs
 * @param path the value of `%p`, where the command must write the file
 * @param name the value of `%f`, the name of the file in the archive
 */
export function runForFile(
  template: string,
  directory: string,
  path: string,
  name: string,
): Promise<void> {
  const command = fillIn(template, path, name);
  const child = spawn("sh", ["-c", command], { cwd: directory, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output = (output + text).slice(-OUTPUT_CHARS_MAX);
    });
  }

  const { promise, resolve, reject } = Promise.withResolvers<void>();
  child.once("error", reject);
  child.once("close", (code, signal) => {
    if (code === 0) {
      resolve();
      return;
    }
    const ending = signal === null ? `exit code ${code}` : `ended by ${signal}`;
    const shownOutput = output === "" ? "" : `: ${output.trim()}`;
    reject(new Error(`\`${command}\`: ${ending}${shownOutput}`));
  });
  return promise;
}

/**
 * Replaces `%p`, `%f` and `%%`. The values are not quoted, because the command may have quotes of
 * its own around them, or pass them to another shell. So only plain paths are allowed.
 */
function fillIn(template: string, path: string, name: string): string {
  for (const word of [path, name]) {
    invariant(PLAIN_PATH.test(word), `${JSON.stringify(word)} is no file of an archive`);
  }
  const values: Readonly<Record<string, string>> = { "%p": path, "%f": name, "%%": "%" };
  return template.replace(/%[pf%]/g, (placeholder) => values[placeholder]!);
}
