/**
 * Finds the cluster with which `walnut archive verify` compares a backup, and asks it for that
 * backup.
 */
import { existsSync } from "node:fs";
import { BackupError } from "../../backup/service/errors.ts";
import { isBackupUrl } from "../../base/addresses/url-as-path.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import type { ClientOptions } from "../../client/client.ts";
import { isKnown, type MemberState } from "../../readers/cluster/facts.ts";
import { EndpointProbe } from "../../readers/cluster/probe/endpoint-probe.ts";
import { mustClusterDir } from "../../config/cluster-dir/layout.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";
import { globalsOf, parseEndpoints } from "../../cli/connection/client-flags.ts";
import { maybeRootOptions } from "../../cli/sources/cluster-tip.ts";
import type { VerifyFlags } from "./flags.ts";

/**
 * Returns the options for connecting to the cluster. Returns undefined if the command names only a
 * backup, or if its cluster directory lacks the files for a connection.
 *
 * @param asksCluster whether the backup's URL is to come from the cluster
 */
export async function maybeClientOptions(
  flags: VerifyFlags,
  asksCluster: boolean,
): Promise<ClientOptions | undefined> {
  if (flags.endpoints !== undefined) {
    const { client } = await globalsOf({ ...flags, endpoints: undefined });
    return { ...client, endpoints: parseEndpoints(flags.endpoints) };
  }
  if (asksCluster) return (await globalsOf({ ...flags })).client;
  if (flags.ownBackup === undefined) return undefined;
  return maybeRootOptions(mustClusterDir(flags.clusterDir, cleanEnvironment()), { ...flags });
}

/**
 * Asks the members, one after the other, where they write their backup.
 *
 * @throws BackupError `BACKUP_NOT_FOUND` if none says so, or if this machine does not have it
 */
export async function backupUrlOf(client: ClientOptions): Promise<string> {
  const reasons: string[] = [];
  for (const endpoint of client.endpoints) {
    using probe = new EndpointProbe(endpoint, client);
    const { list, isUnreachable } = await probe.list();
    const page = isUnreachable && !isKnown(list) ? list : await probe.backup();
    const url = page !== null && isKnown(page) ? page.url : null;
    if (url !== null && isBackupUrl(url)) return mustBeHere(url);
    reasons.push(`${endpoint} ${reasonOf(page)}`);
  }
  const detail = `${escapeLine(reasons.join("; "))}. To check a backup without asking for it, give its URL`;
  throw new BackupError("BACKUP_NOT_FOUND", detail);
}

function reasonOf(page: MemberState["backup"]): string {
  if (page === null) return "writes no backup: it is etcd, or was started without --backup-url";
  if (!isKnown(page)) return `cannot be asked (${page.unknown})`;
  return "tells the URL of its backup only to the role root";
}

function mustBeHere(url: string): string {
  if (!/^file:/i.test(url) || existsSync(new URL(url))) return url;
  const detail = `the members write their backup to ${escapeLine(url)}, which this machine does not have: mount its share here, and give that file:// URL beside --endpoints`;
  throw new BackupError("BACKUP_NOT_FOUND", detail);
}
