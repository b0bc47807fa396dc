/** Helpers for members of any version. */
import type { ServerBinary } from "../support/binaries.js";
import { peerUrl, type MemberConfig } from "../support/servers.js";

/** The flags of `snapshot restore` for one member of a cluster. */
export function restoreFlags(member: MemberConfig, cluster: readonly MemberConfig[] = [member]): string[] {
  return [
    `--data-dir=${member.dataDir}`,
    `--name=${member.name}`,
    `--initial-cluster=${cluster.map((each) => `${each.name}=${peerUrl(each)}`).join(",")}`,
    `--initial-advertise-peer-urls=${peerUrl(member)}`,
  ];
}

/** The program with a log so short that a member needs a snapshot when it has missed twice this number of entries. */
export function withShortLog(binary: ServerBinary, entries: number): ServerBinary {
  const prefix = binary.name.startsWith("etcd-3.7") ? "" : "experimental-";
  const flags = [`--snapshot-count=${entries}`, `--${prefix}snapshot-catchup-entries=${entries}`];
  return { ...binary, command: [...binary.command, ...flags] };
}
