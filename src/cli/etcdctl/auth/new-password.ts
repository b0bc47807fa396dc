/** Reads the new password of `user add` and `user passwd` from standard input. */
import { shownValue } from "../../../config/environment/given-passwords.ts";
import { type CommandIo, rawLines } from "../../io/command-io.ts";
import { badArguments, CommandFailure, ExitCode } from "../../io/failure.ts";
import { askSecret } from "../../connection/global-flags.ts";

/**
 * Reads a new password. Normally, the user is asked for it twice. With `--interactive=false`, it is
 * the only word in the first line of the input.
 *
 * @throws CommandFailure if the input is not a valid password
 */
export async function readNewPassword(
  name: string,
  notInteractive: boolean,
  io: CommandIo,
): Promise<string> {
  const lines = rawLines(io.stdin());
  try {
    if (notInteractive) return await readSingleWord(lines);
    return await askTwice(shownValue("--user", name), lines, io);
  } finally {
    // Otherwise, an open standard input would keep the process running.
    await lines.return(undefined);
  }
}

/**
 * Reads a line that must be one word. etcdctl takes the first word of a longer line, which sets a
 * shorter password than the user believes.
 */
async function readSingleWord(lines: AsyncGenerator<string>): Promise<string> {
  const { done, value } = await lines.next();
  const word = done === true ? "" : value.trim();
  if (/\s/.test(word)) {
    throw new CommandFailure(
      ExitCode.badArguments,
      "--interactive=false reads one word, but the password has a space",
      {
        advice: "leave out that flag, and give the password twice, on two lines",
      },
    );
  }
  return word;
}

/** Prompts for a password, and then for the same password again. */
async function askTwice(
  name: string,
  lines: AsyncGenerator<string>,
  io: CommandIo,
): Promise<string> {
  const first = await askSecret(`Password of ${name}: `, lines, io);
  if (first === "") throw badArguments("empty password");
  const second = await askSecret(`Type password of ${name} again for confirmation: `, lines, io);
  if (first !== second) {
    throw badArguments("given passwords are different");
  }
  return first;
}
