/** `--cluster-dir` for a server: its settings lie below those of the variables and the command line. */
import { statSync } from "node:fs";
import { passwordOfFile } from "../../base/input/password-file.ts";
import type { DescribeClusterDir, ClusterDirFile } from "../../base/reports/security-page.ts";
import type { Member } from "../../server/member/member.ts";
import type { GivenFlags } from "../server/arguments.ts";
import type { FlagName } from "../server/flags.ts";
import { ClusterDir } from "./cluster-dir.ts";
import { readConfiguration, type Settings } from "./configuration.ts";
import { maybeDrillFlags } from "./drill.ts";
import { fingerprintsOf, maybeFingerprint } from "./fingerprints.ts";
import { ClusterDirError, FILES } from "./layout.ts";
import { impliedFlags } from "./member-flags.ts";
import { ownAddresses } from "../../base/platform/node/own-addresses.ts";

/**
 * @param overrides the flags and variables, among them `--cluster-dir` @throws ClusterDirError,
 *   ArgumentError
 */
export function withClusterDir(overrides: GivenFlags): Settings & { readonly isDrill?: boolean } {
  const folder = new ClusterDir(overrides.get("cluster-dir")!);
  const file = readConfiguration(folder);
  const place = { folder: folder.path, members: folder.members(), addresses: ownAddresses() };
  const set = new Map([...file.given, ...overrides]);
  const drill = maybeDrillFlags(place.members, set, overrides.get("listen-client-urls"));
  const implied = impliedFlags({ ...place, isDrill: drill !== undefined }, set);
  const own = new Map([...implied, ...file.given, ...(drill ?? [])]);
  const overridden = [...overrides.keys()].filter(
    (name) =>
      REPLACE_FILES.includes(name) || (own.has(name) && own.get(name) !== overrides.get(name)),
  );
  const warnings = [...file.warnings];
  if (overridden.length > 0) {
    const message =
      "flags or variables override the cluster directory; remove them if they are left over";
    warnings.push({ message, fields: { settings: overridden.join(",") } });
  }
  if (isPublic(folder)) {
    const message =
      "all users of this machine can read the keys in the cluster directory; protect it with chmod -R o=";
    warnings.push({ message, fields: { path: folder.path } });
  }
  return { given: new Map([...own, ...overrides]), warnings, isDrill: drill !== undefined };
}

/**
 * Call it at a member's start. The result tells how its cluster directory is now, and which changes
 * the member has not taken.
 */
export function followFolder(given: GivenFlags): DescribeClusterDir {
  const folder = new ClusterDir(given.get("cluster-dir")!);
  const ownLine = (): string | null =>
    maybeFingerprint(() =>
      JSON.stringify(folder.members().filter(({ name }) => name === given.get("name"))),
    );
  const atStart = new Map(
    fingerprintsOf(folder).map(({ name, fingerprint }) => [name, fingerprint]),
  );
  const lineAtStart = ownLine();
  // The other files apply at once, or never.
  const awaitsRestart = ({ name, fingerprint }: ClusterDirFile): boolean =>
    name === FILES.members
      ? ownLine() !== lineAtStart
      : name === FILES.configuration && fingerprint !== atStart.get(name);
  return (rootHasOther) =>
    Promise.all(
      fingerprintsOf(folder)
        .filter(({ name, fingerprint }) => (fingerprint ?? atStart.get(name)) !== null)
        .map(async (file) => {
          if (file.fingerprint === null) return { ...file, awaitsRestart: false };
          const isNotInUse =
            file.name === FILES.rootPassword &&
            (await rootHasOther(passwordOfFile(folder.read(file.name)).password));
          return { ...file, awaitsRestart: awaitsRestart(file), isNotInUse };
        }),
    );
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
 * Stops a member whose data is of a cluster that still uses http. It would enable authentication
 * and so lock out all clients, and the other members could not dial it.
 *
 * @throws ClusterDirError
 */
export function rejectHttpCluster({ steering }: Member, given: GivenFlags, dataDir: string): void {
  if (given.has("allow-http") || given.get("initial-advertise-peer-urls")!.includes("http://")) {
    return;
  }
  const urls = steering.loggedMembership().members.flatMap(({ peerUrls }) => peerUrls);
  const plain = urls.filter((url) => url.startsWith("http:"));
  if (plain.length === 0 || (steering.isAuthEnabled && plain.length < urls.length)) return;
  throw new ClusterDirError(
    "CLUSTER_DIR_INVALID",
    `${dataDir} has the data of a cluster that uses http (${plain.join(", ")}). For a new cluster, give an empty --data-dir. ` +
      "To move this cluster to TLS, restart its members one at a time with --allow-http=all, then with --allow-http=clients, " +
      "and then without that flag (docs/start/secure-cluster.md)",
  );
}
