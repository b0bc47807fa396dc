/**
 * Tells a person how to use a member's files that are not where the flags say.
 *
 * A wrong `--data-dir` or `--wal-dir` looks like a loss of data, so `doctor` searches for missing
 * files nearby. If it finds them in a proper data directory, the flags must change. Otherwise the
 * files must be moved back. None of the printed commands replaces or deletes a file.
 */
import { baseName, parentPath } from "../../base/platform/paths.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { doctorCommand } from "../../server/member/start/doctor-advice.ts";
import {
  type Layout,
  layoutOf,
  layoutOfMember,
  PART_NAMES,
} from "../../storage/data-directory/layout.ts";

/** Where the files of a member were found. At least one of the two paths differs from the flags. */
export interface MemberLocation {
  /** The directory that has `snap`. In a proper data directory, its name is `member`. */
  readonly memberDir: string;
  readonly walDir: string;
  /** The name of the member to which the files belong, or null if they do not show it. */
  readonly name: string | null;
  /** The last entry that the files have. */
  readonly lastIndex: number;
}

/** A sentence that says what was found and what to do, and the shell commands for that. */
interface LocationAdvice {
  readonly title: string;
  readonly commands: string[];
}

/**
 * Returns what a person must do to use the files at a location.
 *
 * @param given the paths that the flags name
 */
export function adviceFor(given: Layout, location: MemberLocation): LocationAdvice {
  const { memberDir, walDir, name, lastIndex } = location;
  const found =
    memberDir === given.memberDir ? `${walDir} has the log` : `${memberDir} has the files`;
  const member = name === null ? "a member" : `the member "${name}"`;
  const opening = `${found} of ${member}, up to entry ${lastIndex}. If that is this member`;

  const foundLayout = layoutOfMember(memberDir);
  const separateWalDir = walDir === foundLayout.walDir ? undefined : walDir;

  // A proper data directory can be used where it is.
  if (baseName(memberDir) === PART_NAMES.member) {
    const dataDir = parentPath(memberDir);
    const walDirFlag =
      separateWalDir === undefined
        ? "without --wal-dir"
        : `with --wal-dir=${shellPath(separateWalDir)}`;
    return {
      title: `${opening}, check it there, and start it with --data-dir=${shellPath(dataDir)} and ${walDirFlag}`,
      commands: [doctorCommand({ dataDir, walDir: separateWalDir })],
    };
  }

  // Any other directory must be moved back. So must a separate log that was set aside with it,
  // because autopilot deletes such a log together with the directory that has the same suffix.
  const moves = commandsToMove(foundLayout, layoutOf(given.dataDir), separateWalDir === undefined);
  const isLogSetAside = separateWalDir?.startsWith(`${given.walDir}.`) === true;
  if (isLogSetAside) moves.push(moveCommand(walDir, given.walDir));
  const finalWalDir = isLogSetAside ? given.walDir : separateWalDir;
  return {
    title: `${opening}, and the cluster has not gone on without these files, stop the member, move them back, and check it again`,
    commands: [moves.join(" && "), doctorCommand({ dataDir: given.dataDir, walDir: finalWalDir })],
  };
}

/** Returns the commands that move a member's files into the `member` directory of `target`. */
function commandsToMove(source: Layout, target: Layout, includesLog: boolean): string[] {
  // A start may have left empty directories in `member`, which are in the way.
  const memberDir = shellPath(target.memberDir);
  const commands = [
    `mkdir -p -m 700 ${memberDir}`,
    `find ${memberDir} -mindepth 1 -type d -empty -delete`,
  ];

  const isDirectlyInDataDir = source.memberDir === target.dataDir;
  if (!isDirectlyInDataDir) return [...commands, moveCommand(source.memberDir, target.memberDir)];

  // The data directory cannot be moved into itself, so its parts are moved one by one.
  commands.push(`chown --reference=${shellPath(source.snapDir)} ${memberDir}`);
  commands.push(moveCommand(source.snapDir, target.snapDir));
  if (includesLog) commands.push(moveCommand(source.walDir, target.walDir));
  return commands;
}

/** Returns a command that renames a directory. It fails if `to` is a directory with content. */
function moveCommand(from: string, to: string): string {
  return `mv -T ${shellPath(from)} ${shellPath(to)}`;
}
