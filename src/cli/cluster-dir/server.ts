/** `--cluster-dir` for a server: its settings lie below those of the variables and the command line. */
import { statSync } from "node:fs";
import { resolve } from "node:path";
import type { Member } from "../../server/member/index.js";
import type { GivenFlags, Warning } from "../server/arguments.js";
import { parseConfigFile } from "../server/config-file.js";
import { decodeConfigText } from "../server/config-text.js";
import type { FlagName } from "../server/flags.js";
import { ClusterDir } from "./cluster-dir.js";
import { ClusterDirError, FILES } from "./layout.js";
import { impliedFlags } from "./member-flags.js";
import { ownAddresses } from "./own-addresses.js";

interface Settings {
  readonly given: GivenFlags;
  readonly warnings: readonly Warning[];
}

/** The settings of `walnut.yml`. Relative paths of files begin in the cluster directory. @throws ClusterDirError, ArgumentError */
export function readConfiguration(folder: ClusterDir): Settings {
  const path = folder.pathOf(FILES.configuration);
  const { given, warnings } = parseConfigFile(decodeConfigText(folder.read(FILES.configuration), path), path);
  // With a mistyped backup-url, members that have lost their disks would begin an empty cluster.
  const unknown = warnings.find(({ fields }) => "key" in fields)?.fields;
  if (unknown !== undefined) {
    const advice = unknown["advice"] ?? "correct or remove it";
    throw new ClusterDirError("CLUSTER_DIR_INVALID", `${path} has the unknown key ${unknown["key"]}: ${advice}`);
  }
  if (!given.has("initial-cluster-token"))
    throw new ClusterDirError(
      "CLUSTER_DIR_INVALID",
      `${path} has no initial-cluster-token, so it is incomplete: copy the file again`,
    );
  const placed = [...given].map(
    ([name, value]) => [name, name.endsWith("-file") ? resolve(folder.path, value) : value] as const,
  );
  return { given: new Map(placed), warnings };
}

/** @param overrides the flags and variables, among them `--cluster-dir` @throws ClusterDirError, ArgumentError */
export function withClusterDir(overrides: GivenFlags): Settings {
  const folder = new ClusterDir(overrides.get("cluster-dir")!);
  const file = readConfiguration(folder);
  const place = { folder: folder.path, members: folder.members(), addresses: ownAddresses() };
  const own = new Map([...impliedFlags(place, new Map([...file.given, ...overrides])), ...file.given]);
  const overridden = [...overrides.keys()].filter(
    (name) => REPLACE_FILES.includes(name) || (own.has(name) && own.get(name) !== overrides.get(name)),
  );
  const warnings = [...file.warnings];
  if (overridden.length > 0) {
    const message = "flags or variables override the cluster directory; remove them if they are left over";
    warnings.push({ message, fields: { settings: overridden.join(",") } });
  }
  if (isPublic(folder)) {
    const message = "all users of this machine can read the keys in the cluster directory; protect it with chmod -R o=";
    warnings.push({ message, fields: { path: folder.path } });
  }
  return { given: new Map([...own, ...overrides]), warnings };
}

/** Flags with which a file of the directory is not used. */
const REPLACE_FILES: readonly FlagName[] = ["initial-cluster", "cert-file", "peer-cert-file"];

function isPublic(folder: ClusterDir): boolean {
  const allows = (file: string, bit: number): boolean =>
    ((statSync(folder.pathOf(file), { throwIfNoEntry: false })?.mode ?? 0) & bit) !== 0;
  const secrets = [FILES.peer.keys, FILES.client.keys, FILES.rootPassword, FILES.backupKey];
  return allows(".", 0o001) && secrets.some((file) => allows(file, 0o004));
}

/**
 * Stops a member whose data is of a cluster that still uses http. It would enable authentication and so lock out all clients, and the other
 * members could not dial it.
 *
 * @throws ClusterDirError
 */
export function rejectHttpCluster({ steering }: Member, given: GivenFlags, dataDir: string): void {
  if (given.has("allow-http") || given.get("initial-advertise-peer-urls")!.includes("http://")) return;
  const urls = steering.logged().members.flatMap(({ peerUrls }) => peerUrls);
  const plain = urls.filter((url) => url.startsWith("http:"));
  if (plain.length === 0 || (steering.isAuthEnabled && plain.length < urls.length)) return;
  throw new ClusterDirError(
    "CLUSTER_DIR_INVALID",
    `${dataDir} has the data of a cluster that uses http (${plain.join(", ")}). For a new cluster, give an empty --data-dir. ` +
      "To move this cluster to TLS, restart its members one at a time with --allow-http=all, then with --allow-http=clients, " +
      "and then without that flag (docs/start/secure-cluster.md)",
  );
}
