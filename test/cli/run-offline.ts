/**
 * Runs commands that read files one after the other, since starting a process for each takes most
 * of the time. The argument is a JSON list with the arguments of each. `END_OF_COMMAND` is printed
 * after each on both outputs.
 */
import { END_OF_COMMAND } from "./end-of-command.ts";
import { runCommand } from "../../src/main/dispatch/dispatch.ts";

for (const args of JSON.parse(process.argv[2]!) as string[][]) {
  await runCommand(args);
  process.stdout.write(END_OF_COMMAND);
  process.stderr.write(END_OF_COMMAND);
}
