/**
 * Recognizes a drill, and keeps it apart from the cluster that it copies.
 *
 * In a drill, an operator restores a copy of a cluster (`snapshot restore --copy`), and starts it
 * with the cluster directory of the source. With that directory's flags, the copy would take the
 * ports and directories of a real member, and clients could mistake it for that member.
 */
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { ListedMember } from "../../base/addresses/member-list.ts";
import {
  decodeOrigin,
  maybeSourceUrl,
  originPath,
} from "../../storage/data-directory/copy-origin.ts";
import type { FlagName } from "../server/flags.ts";
import type { GivenFlags } from "../server/given-flags.ts";

/**
 * No client of the source cluster uses this port. So no client reaches a drill, even if it runs on
 * the machine of a stopped member.
 */
const DRILL_CLIENT_URL = "https://127.0.0.1:12379";

/**
 * If the member is a drill, returns the flags that replace those of the cluster directory. Returns
 * undefined for any other member.
 *
 * @param explicitFlags the flags from `walnut.yml`, the variables and the command line
 * @param clientUrls the URLs to listen on, if a flag or a variable sets them
 * @throws CopyOriginError
 */
export function maybeDrillFlags(
  members: readonly ListedMember[],
  explicitFlags: GivenFlags,
  clientUrls = DRILL_CLIENT_URL,
): GivenFlags | undefined {
  // The data directory of a copy has a file that names its source.
  const name = explicitFlags.get("name") ?? "default";
  const dataDir = resolve(explicitFlags.get("data-dir") || `${name}.etcd`);
  const path = originPath(dataDir);
  if (!existsSync(path)) return undefined;

  // A copy that runs with a cluster directory of its own is no drill.
  const listedUrls = members.flatMap(({ peerUrls }) => peerUrls);
  const sourceUrl = maybeSourceUrl(decodeOrigin(path, readFileSync(path)), listedUrls);
  if (sourceUrl === undefined) return undefined;

  return new Map<FlagName, string>([
    ["listen-client-urls", clientUrls],
    ["advertise-client-urls", clientUrls],
    ["listen-client-http-urls", ""],
    ["listen-metrics-urls", ""],
    // A drill may run on the machine of a member, which uses these directories itself.
    ["wal-dir", ""],
    ["backup-scratch-dir", ""],
    // A peer URL of the source cluster tells the member that it is a drill, and must run alone.
    ["initial-advertise-peer-urls", sourceUrl],
  ]);
}
