/**
 * Commands that give a member new files from a snapshot. Pure.
 *
 * They work inside the data directory, and replace only `member`: the directory may be a mount
 * point, and its user may not write its parent.
 */
import { shellPath, shellWord } from "../../../../base/display/shell-word.ts";
import { joinPath } from "../../../../base/platform/paths.ts";
import { layoutOf } from "../../../../storage/data-directory/layout.ts";
import type { Member } from "../../../../storage/membership/member.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";

/** Name and peer URLs of a member, or placeholders. */
export type Seat = Pick<Member, "name" | "peerUrls">;

export const UNKNOWN_SEAT: Seat = { name: "NAME", peerUrls: ["URLS"] };

/** A file to restore. One that was copied from a directory has no hash. */
export interface SnapshotSource {
  readonly path: string;
  readonly hasHash: boolean;
  /** Flags that a command needs to read it. */
  readonly flags?: readonly string[];
}

/** A continuous backup of the directory's cluster; `path` is its URL. */
export interface KnownBackup extends Required<SnapshotSource> {
  /** Its last entry. */
  readonly index: number;
}

/** The name with which a member is started. It has none in the cluster before its first start. */
export const nameOf = ({ name }: Seat): string => (name === "" ? "default" : name);

/**
 * `path + suffix`, with a number between them if that exists: `mv` would move a folder into an
 * existing one.
 */
export function unusedPath({ fileSystem }: DirectoryFacts, path: string, suffix = ""): string {
  let unused = path + suffix;
  for (let i = 2; fileSystem.usedPaths.includes(unused); i++) unused = `${path}.${i}${suffix}`;
  return unused;
}

/**
 * The command that writes the state at the end of the log to a file, and that file. @param base a
 * path, or a placeholder
 */
export function recoverCommand(
  facts: DirectoryFacts,
  base?: string,
  to: number | "end" = "end",
): { readonly command: string; readonly source: SnapshotSource } {
  const { directory, walDir } = facts;
  const path = unusedPath(facts, joinPath(directory, "recovered"), ".db");
  const flags = [
    ...(walDir === undefined ? [] : [`--wal-dir ${shellPath(walDir)}`]),
    `--to ${to}`,
    ...(base === undefined ? [] : [`--base ${shellPath(base)}`]),
  ];
  const command = `walnut recover ${shellPath(directory)} ${flags.join(" ")} -o ${shellPath(path)}`;
  return { command, source: { path, hasHash: true } };
}

/**
 * The commands that make the new files, and those that put them in place.
 *
 * @param token for a cluster whose old members must not be taken for its own
 */
export function restoreCommands(
  facts: DirectoryFacts,
  source: SnapshotSource,
  self: Seat,
  cluster: readonly Seat[],
  token?: string,
): { readonly make: readonly string[]; readonly install: readonly string[] } {
  const { directory, layout, walDir, fileSystem } = facts;
  const restored = layoutOf(unusedPath(facts, joinPath(directory, "restored")));
  const newLog = walDir === undefined ? [] : [unusedPath(facts, walDir, ".restored")];
  const flags = [
    ...(source.hasHash ? [] : ["--skip-hash-check"]),
    ...(source.flags ?? []),
    `--name=${nameOf(self)}`,
    `--initial-cluster=${cluster.flatMap((seat) => seat.peerUrls.map((url) => `${nameOf(seat)}=${url}`)).join(",")}`,
    ...(token === undefined ? [] : [`--initial-cluster-token=${token}`]),
    `--initial-advertise-peer-urls=${self.peerUrls.join(",")}`,
    `--data-dir=${restored.dataDir}`,
    ...newLog.map((path) => `--wal-dir=${path}`),
  ];
  const { owner } = fileSystem;
  const made = [restored.dataDir, ...newLog].map(shellPath).join(" ");
  // One command: if the restore has failed, a member without `member` would start as a new one.
  const moves = [
    `test -d ${shellPath(restored.memberDir)}`,
    ...moveAsideCommands(facts),
    `mv ${shellPath(restored.memberDir)} ${shellPath(layout.memberDir)}`,
    ...newLog.map((path) => `mv ${shellPath(path)} ${shellPath(walDir!)}`),
    `rmdir ${shellPath(restored.dataDir)}`,
  ];
  return {
    make: [
      `walnut snapshot restore ${shellPath(source.path)} ${flags.map(shellWord).join(" ")}`,
      // Without the group, so that the command also works for the owner.
      `chown -R ${owner?.uid ?? 0} ${made}`,
    ],
    install: [moves.join(" && ")],
  };
}

/** The commands that leave the data directory without a member. Its owner stays. */
export function moveAsideCommands(facts: DirectoryFacts): string[] {
  const { layout, walDir, hasWalDir, fileSystem } = facts;
  const paths = [
    ...(fileSystem.usedPaths.includes(layout.memberDir) ? [layout.memberDir] : []),
    ...(walDir !== undefined && hasWalDir ? [walDir] : []),
  ];
  return paths.map(
    (path) => `mv ${shellPath(path)} ${shellPath(unusedPath(facts, path, ".broken"))}`,
  );
}
