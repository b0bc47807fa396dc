/**
 * Keeps a copy of a cluster from disturbing its source.
 *
 * `snapshot restore --copy` creates the data directory of a copy. If that directory is started with
 * the settings of one of the source's members, the copy could contact the source's members, or
 * write to the source's backup. The host therefore starts such a copy in isolation.
 */
import { type CopyOrigin, maybeSourceUrl } from "../storage/data-directory/copy-origin.ts";
import type { ServerOptions } from "./options.ts";

/** Whether the options advertise or list a peer URL that belongs to a member of the source. */
export function hasPeerUrlOfSource(origin: CopyOrigin, { member }: ServerOptions): boolean {
  const advertisedUrls = member?.initialAdvertisePeerUrls ?? [];
  const listedUrls = [...(member?.initialCluster?.values() ?? [])].flat();
  return maybeSourceUrl(origin, [...advertisedUrls, ...listedUrls]) !== undefined;
}

/**
 * Returns the options for an isolated copy. It has no peer port, so it can neither reach another
 * member nor be reached. Of autopilot, it keeps only the part `space`. It keeps its backup unless
 * that is the source's backup.
 */
export function isolatedOptions(origin: CopyOrigin, options: ServerOptions): ServerOptions {
  const { autopilot, backup } = options;
  const managesSpace = autopilot !== undefined && (autopilot.parts?.includes("space") ?? true);
  const usesBackupOfSource = backup?.url.replace(/\/+$/, "") === origin.backupUrl;
  return {
    ...options,
    listenPeerUrls: [],
    peerTls: undefined,
    member: { ...options.member, initialCluster: undefined },
    autopilot: managesSpace ? { parts: ["space"] } : undefined,
    backup: usesBackupOfSource ? undefined : backup,
  };
}
