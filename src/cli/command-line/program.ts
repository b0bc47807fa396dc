/** The commands that read a data directory without a server. Each has a file of its own, which is loaded when one of them is run. */
import type { Command } from "commander";
import { CommanderError } from "commander";
import { describeFailure } from "../../base/errors.js";
import { registerClusterDir } from "../cluster-dir/commands.js";
import { emulateOption } from "./emulate-option.js";
import { registerTop } from "../top/command.js";
import { registerArchive } from "../archive/archive.js";
import { registerAutopilot } from "../autopilot/autopilot.js";
import { addClusterDirFlag, defaultBackupUrl, defaultEndpoints } from "./cluster-dir-flag.js";
import { registerDb } from "../db/db.js";
import { registerDiff } from "../diff/diff.js";
import { registerDoctor } from "../doctor/doctor.js";
import { registerExport } from "../export/export.js";
import { registerHistory } from "../history/history.js";
import { registerLog } from "../log/log.js";
import { emptyProgram, offlinePlatform, type RegisterCommands } from "./offline-command.js";
import { registerOpen } from "../open/open.js";
import { rejectUrlsInFlags } from "./path-flags.js";
import { note } from "../print/print.js";
import { registerRecover } from "../recover/recover.js";
import { registerSizes } from "../sizes/sizes.js";
import { registerUndo } from "../undo/undo.js";
import { registerWal } from "../wal/wal.js";

const COMMANDS: readonly RegisterCommands[] = [
  registerArchive,
  registerAutopilot,
  registerClusterDir,
  registerDb,
  registerDiff,
  registerDoctor,
  registerExport,
  registerHistory,
  registerLog,
  registerOpen,
  registerRecover,
  registerSizes,
  registerTop,
  registerUndo,
  registerWal,
];

const EXIT_FAILED = 1;

/** Runs the command and returns its exit code. Never rejects. */
export async function runOfflineCommand(args: readonly string[]): Promise<number> {
  const outcome = { exitCode: 0 };
  const program = offlineProgram((exitCode) => (outcome.exitCode = exitCode));
  try {
    await program.parseAsync([...args], { from: "user" });
    return outcome.exitCode;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode;
    note(describeFailure(error));
    return EXIT_FAILED;
  }
}

/** The commands, for parsing and for the reference. @param exit receives the exit code */
export function offlineProgram(exit: (code: number) => void): Command {
  const context = { platform: offlinePlatform(), exit };
  const program = emptyProgram().addOption(emulateOption());
  // The version also decides how a command connects to a running server.
  program.hook("preAction", (_, command) => void command.setOptionValue("emulate", program.getOptionValue("emulate")));
  program.hook("preAction", (_, command) => rejectUrlsInFlags(command));
  program.hook("preAction", (_, command) => defaultEndpoints(command));
  program.hook("preAction", (_, command) => defaultBackupUrl(command));
  for (const register of COMMANDS) register(program, context);
  addClusterDirFlag(program);
  return program;
}
