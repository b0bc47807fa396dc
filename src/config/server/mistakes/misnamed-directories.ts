/**
 * Stops a member from starting empty beside its data, where a carriage return has become a part of
 * a directory's name.
 *
 * A file of variables from Windows has a carriage return at the end of each line. etcd keeps it in
 * the value, and so stores its data in a directory such as `"/var/lib/etcd\r"`. Walnut removes the
 * character from its settings, and would use `/var/lib/etcd` instead.
 */
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { MemberOptions } from "../../../server/member/options.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import { withoutEditorMarks } from "../../environment/environment.ts";
import { rejectFlag } from "../../environment/argument-error.ts";

/**
 * Checks the paths of the data directory and of the WAL.
 *
 * @throws ArgumentError `FLAG_INVALID` if another directory has data, and its path differs from one
 *   of these paths only by carriage returns
 */
export function rejectMisnamedDirectories({
  dataDir,
  walDir,
}: Pick<MemberOptions, "dataDir" | "walDir">): void {
  rejectMisnamed("--data-dir", dataDir, hasMemberData);
  rejectMisnamed("--wal-dir", walDir ?? layoutOf(dataDir).walDir, hasWalSegments);
}

function rejectMisnamed(flag: string, path: string, hasData: (path: string) => boolean): void {
  // A carriage return can also be a whole name: after a final slash, and in an otherwise empty
  // setting, which names a directory below the working directory.
  const candidates = [
    ...spellingsOf(path).flatMap((spelling) => [spelling, ...namelessChildrenOf(spelling)]),
    ...namelessChildrenOf("."),
  ];
  const misnamedPath = candidates.find(
    (candidate) => hasData(candidate) && !isSameDirectory(candidate, path),
  );
  if (misnamedPath === undefined) return;

  let advice: string;
  if (hasData(path)) {
    advice = "move away the one that you do not need; `walnut doctor DIR` shows what each has";
  } else if (dirname(misnamedPath) === path) {
    advice = `move its contents into ${path}`;
  } else {
    advice = `rename it to ${path}`;
  }
  rejectFlag(
    `${flag} is ${path}, but a carriage return in the settings has once selected ${JSON.stringify(misnamedPath)}, which has a member's data: ${advice}`,
  );
}

/** Returns the path itself, and its variants with the misspelt names that exist along it. */
function spellingsOf(path: string): string[] {
  const parent = dirname(path);
  if (parent === path) return [path];

  const name = basename(path);
  return spellingsOf(parent).flatMap((directory) =>
    [name, ...misspellingsIn(directory, name)].map((spelling) => join(directory, spelling)),
  );
}

/** Returns the paths of the entries whose names consist only of characters that Walnut removes. */
function namelessChildrenOf(directory: string): string[] {
  return misspellingsIn(directory, "").map((name) => join(directory, name));
}

/** Returns the names in a directory that differ from `name` only by characters that Walnut removes. */
function misspellingsIn(directory: string, name: string): string[] {
  return listNames(directory).filter(
    (entry) => entry !== name && withoutEditorMarks(entry) === name,
  );
}

/** Whether `path` leads to the directory `existingPath`, perhaps through a symbolic link. */
function isSameDirectory(existingPath: string, path: string): boolean {
  return existsSync(path) && realpathSync(existingPath) === realpathSync(path);
}

function hasMemberData(dataDir: string): boolean {
  const { snapDir, walDir } = layoutOf(dataDir);
  return listNames(snapDir).length > 0 || hasWalSegments(walDir);
}

function hasWalSegments(walDir: string): boolean {
  return listNames(walDir).some((name) => name.endsWith(".wal"));
}

function listNames(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    // The start itself reports a directory that it needs and cannot read.
    return [];
  }
}
