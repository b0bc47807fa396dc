/**
 * Writes the shell commands that give a member new files from a snapshot. `walnut doctor DIR`
 * prints them as a part of its advice (`../ways-out.ts`), and does not run them.
 *
 * The commands work inside the data directory, and replace only its `member`. The data directory
 * itself may be a mount point, and its user may have no permission to write its parent.
 */
import { shellPath, shellWord } from "../../../../base/display/shell-word.ts";
import { joinPath } from "../../../../base/platform/paths.ts";
import { layoutOf } from "../../../../storage/data-directory/layout.ts";
import type { Member } from "../../../../storage/membership/member.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { ownerOf } from "../../../../recovery/verdict/rules/membership.ts";
import { commandsOf, type WayOut } from "./way-out.ts";

/** The name and the peer URLs under which a member is restored. */
export type MemberIdentity = Pick<Member, "name" | "peerUrls">;

/** The placeholders for a member that the files do not identify. */
export const PLACEHOLDER_IDENTITY: MemberIdentity = { name: "NAME", peerUrls: ["URLS"] };

/** A snapshot to restore. */
export interface SnapshotSource {
  readonly path: string;
  /** Whether the snapshot ends with a hash. A `db` from a data directory does not. */
  readonly hasHash: boolean;
  /** Further flags for the commands that read the snapshot. */
  readonly flags?: readonly string[];
}

/** A continuous backup of the directory's cluster. Its `path` is its URL. */
export interface KnownBackup extends Required<SnapshotSource> {
  /** The last entry of the backup. */
  readonly index: number;
}

/** Returns a member's `--name`. Before its first start, the member list has no name for it. */
export function nameOf({ name }: MemberIdentity): string {
  return name === "" ? "default" : name;
}

/**
 * Returns `path + suffix`, with a number between the two if that path exists already. Otherwise
 * `mv` would move a directory into the existing directory.
 */
export function unusedPath({ fileSystem }: DirectoryFacts, path: string, suffix = ""): string {
  let candidate = path + suffix;
  for (let number = 2; fileSystem.usedPaths.includes(candidate); number++) {
    candidate = `${path}.${number}${suffix}`;
  }
  return candidate;
}

/**
 * Returns the `walnut recover` command that replays the log into a snapshot file, and that file.
 *
 * @param base the path of the snapshot to which the log is applied, or a placeholder for that path
 * @param to the last entry to apply
 */
export function recoverCommand(
  facts: DirectoryFacts,
  base?: string,
  to: number | "end" = "end",
): { readonly command: string; readonly source: SnapshotSource } {
  const { directory, walDir } = facts;
  const flags: string[] = [];
  if (walDir !== undefined) flags.push(`--wal-dir ${shellPath(walDir)}`);
  flags.push(`--to ${to}`);
  if (base !== undefined) flags.push(`--base ${shellPath(base)}`);

  const path = unusedPath(facts, joinPath(directory, "recovered"), ".db");
  const command = `walnut recover ${shellPath(directory)} ${flags.join(" ")} -o ${shellPath(path)}`;
  return { command, source: { path, hasHash: true } };
}

interface SingleRestoreOptions {
  /** Sentences that explain the placeholders in the source and in `preparation`. */
  readonly remarks?: readonly string[];
  /** The commands that write the snapshot. */
  readonly preparation?: readonly string[];
  /** See `restoreCommands`. */
  readonly token?: string;
}

/** Returns all commands that restore a snapshot as a cluster of the directory's member alone. */
export function restoreSingleMember(
  facts: DirectoryFacts,
  source: SnapshotSource,
  { remarks = [], preparation = [], token }: SingleRestoreOptions = {},
): Pick<WayOut, "commands" | "template"> {
  const owner = ownerOf(facts);
  const identity = owner ?? PLACEHOLDER_IDENTITY;
  const { make, install } = restoreCommands(facts, source, identity, [identity], token);

  const allRemarks = [...remarks];
  if (owner === undefined) {
    allRemarks.push("Replace NAME and URLS with the name and the peer URLs of this member.");
  }
  return commandsOf(allRemarks, [...preparation, ...make, ...install]);
}

/**
 * Returns the commands that restore a snapshot for one member, in two groups. `make` writes the new
 * files beside the old files. `install` moves the old files aside, and the new files into place.
 *
 * @param initialMembers all members of the new cluster, including `self`
 * @param token an `--initial-cluster-token`. It gives the new cluster other IDs, so that an old
 *   member is not taken for a member of the new cluster.
 */
export function restoreCommands(
  facts: DirectoryFacts,
  source: SnapshotSource,
  self: MemberIdentity,
  initialMembers: readonly MemberIdentity[],
  token?: string,
): { readonly make: readonly string[]; readonly install: readonly string[] } {
  const { directory, layout, walDir, fileSystem } = facts;
  const restored = layoutOf(unusedPath(facts, joinPath(directory, "restored")));
  // This list has one path if the log is outside the data directory, and is empty otherwise.
  const newWalDirs = walDir === undefined ? [] : [unusedPath(facts, walDir, ".restored")];

  const initialCluster = initialMembers.flatMap((member) =>
    member.peerUrls.map((url) => `${nameOf(member)}=${url}`),
  );
  const flags = [
    ...(source.hasHash ? [] : ["--skip-hash-check"]),
    ...(source.flags ?? []),
    `--name=${nameOf(self)}`,
    `--initial-cluster=${initialCluster.join(",")}`,
    ...(token === undefined ? [] : [`--initial-cluster-token=${token}`]),
    `--initial-advertise-peer-urls=${self.peerUrls.join(",")}`,
    `--data-dir=${restored.dataDir}`,
    ...newWalDirs.map((path) => `--wal-dir=${path}`),
  ];
  const newPaths = [restored.dataDir, ...newWalDirs].map(shellPath).join(" ");
  const make = [
    `walnut snapshot restore ${shellPath(source.path)} ${flags.map(shellWord).join(" ")}`,
    // The group is left out, so that the command works for the owner as well as for root.
    `chown -R ${fileSystem.owner?.uid ?? 0} ${newPaths}`,
  ];

  // The moves form one command, which does nothing if the restore has failed. Otherwise the data
  // directory would be left without `member`, and the server would start as a new member.
  const moves = [
    `test -d ${shellPath(restored.memberDir)}`,
    ...moveAsideCommands(facts),
    `mv ${shellPath(restored.memberDir)} ${shellPath(layout.memberDir)}`,
    ...newWalDirs.map((path) => `mv ${shellPath(path)} ${shellPath(walDir!)}`),
    `rmdir ${shellPath(restored.dataDir)}`,
  ];
  return { make, install: [moves.join(" && ")] };
}

/**
 * Returns the commands that rename `member`, and a separate log directory, to `*.broken`. The data
 * directory itself stays, and so keeps its owner.
 */
export function moveAsideCommands(facts: DirectoryFacts): string[] {
  const { layout, walDir, hasWalDir, fileSystem } = facts;
  const paths: string[] = [];
  if (fileSystem.usedPaths.includes(layout.memberDir)) paths.push(layout.memberDir);
  if (walDir !== undefined && hasWalDir) paths.push(walDir);
  return paths.map(
    (path) => `mv ${shellPath(path)} ${shellPath(unusedPath(facts, path, ".broken"))}`,
  );
}
