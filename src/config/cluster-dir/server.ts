/**
 * Applies `--cluster-dir` to a server. Only a server with that flag loads this file.
 *
 * The member's flags come from four layers. Each layer overrides the layers before it:
 *
 * 1. the flags that the directory implies (`member-flags.ts`);
 * 2. the settings in `walnut.yml`;
 * 3. for a drill, the flags that keep it apart from its source (`drill.ts`);
 * 4. the variables and the command line.
 */
import { statSync } from "node:fs";
import { passwordOfFile } from "../../base/input/password-file.ts";
import { ownAddresses } from "../../base/platform/node/own-addresses.ts";
import type { ClusterDirFile, DescribeClusterDir } from "../../server/reports/security-page.ts";
import type { Member } from "../../server/member/member.ts";
import type { FlagName } from "../server/flags.ts";
import type { FlagsWithWarnings, GivenFlags } from "../server/given-flags.ts";
import { ClusterDir } from "./cluster-dir.ts";
import { readConfiguration } from "./configuration.ts";
import { maybeDrillFlags } from "./drill.ts";
import { fingerprintsOf, maybeFingerprint } from "./fingerprints.ts";
import { FILES, rejectDirectory } from "./layout.ts";
import { impliedFlags } from "./member-flags.ts";

/** The flags that take the place of a file of the directory. */
const FILE_REPLACING_FLAGS: readonly FlagName[] = [
  "initial-cluster",
  "cert-file",
  "peer-cert-file",
];

/**
 * Returns all flags of a member that has a cluster directory, and whether the member is a drill.
 *
 * @param overrides the flags from the command line and the variables, including `--cluster-dir`
 * @throws ClusterDirError, ArgumentError
 */
export function withClusterDir(
  overrides: GivenFlags,
): FlagsWithWarnings & { readonly isDrill: boolean } {
  const directory = new ClusterDir(overrides.get("cluster-dir")!);
  const configuration = readConfiguration(directory);
  const members = directory.members();
  const addresses = ownAddresses();

  const explicitFlags = new Map([...configuration.given, ...overrides]);
  const drillFlags = maybeDrillFlags(members, explicitFlags, overrides.get("listen-client-urls"));
  const isDrill = drillFlags !== undefined;
  const facts = { clusterDir: directory.path, members, addresses, isDrill };
  const directoryFlags = new Map([
    ...impliedFlags(facts, explicitFlags),
    ...configuration.given,
    ...(drillFlags ?? []),
  ]);

  const warnings = [...configuration.warnings];
  const overridingNames = [...overrides.keys()].filter((name) => {
    const changesValue =
      directoryFlags.has(name) && directoryFlags.get(name) !== overrides.get(name);
    return changesValue || FILE_REPLACING_FLAGS.includes(name);
  });
  if (overridingNames.length > 0) {
    const message =
      "flags or variables override the cluster directory; remove them if they are left over";
    warnings.push({ message, fields: { settings: overridingNames.join(",") } });
  }
  if (hasWorldReadableSecrets(directory)) {
    const message =
      "all users of this machine can read the keys in the cluster directory; protect it with chmod -R o=";
    warnings.push({ message, fields: { path: directory.path } });
  }

  return { given: new Map([...directoryFlags, ...overrides]), warnings, isDrill };
}

/** Whether every user may enter the directory, and may read one of its secrets. */
function hasWorldReadableSecrets(directory: ClusterDir): boolean {
  const modeOf = (file: string): number =>
    statSync(directory.pathOf(file), { throwIfNoEntry: false })?.mode ?? 0;
  const mayOthersEnter = (modeOf(".") & 0o001) !== 0;
  const secretFiles = [FILES.peer.keys, FILES.client.keys, FILES.rootPassword, FILES.backupKey];
  return mayOthersEnter && secretFiles.some((file) => (modeOf(file) & 0o004) !== 0);
}

/**
 * Remembers the state of the cluster directory. Call it when the member starts. The returned
 * function describes the files as they are at its call, and marks the changes that are not in
 * effect.
 */
export function trackClusterDir(given: GivenFlags): DescribeClusterDir {
  const directory = new ClusterDir(given.get("cluster-dir")!);
  const fingerprintOwnEntry = (): string | null =>
    maybeFingerprint(() =>
      JSON.stringify(directory.members().filter(({ name }) => name === given.get("name"))),
    );
  const fingerprintsAtStart = new Map(
    fingerprintsOf(directory).map(({ name, fingerprint }) => [name, fingerprint]),
  );
  const ownEntryAtStart = fingerprintOwnEntry();

  const awaitsRestart = ({ name, fingerprint }: ClusterDirFile): boolean => {
    // In the list of members, only this member's own entry is read just once, for its URLs.
    if (name === FILES.members) return fingerprintOwnEntry() !== ownEntryAtStart;
    if (name === FILES.configuration) return fingerprint !== fingerprintsAtStart.get(name);
    // A change of any other file applies at once, or never.
    return false;
  };

  // The member does without a file that was already missing at its start, so it is not reported.
  const isReported = ({ name, fingerprint }: ClusterDirFile): boolean =>
    fingerprint !== null || fingerprintsAtStart.get(name) !== null;

  return (rootHasOtherPassword) => {
    const describeFile = async (file: ClusterDirFile): Promise<ClusterDirFile> => {
      if (file.fingerprint === null) return { ...file, awaitsRestart: false };

      let isNotInUse = false;
      if (file.name === FILES.rootPassword) {
        const { password } = passwordOfFile(directory.read(file.name));
        isNotInUse = await rootHasOtherPassword(password);
      }
      return { ...file, awaitsRestart: awaitsRestart(file), isNotInUse };
    };
    return Promise.all(fingerprintsOf(directory).filter(isReported).map(describeFile));
  };
}

/**
 * Stops a member whose data belongs to a cluster that still uses http. The member would enable
 * authentication, and so lock out all clients. The other members could not connect to it either.
 *
 * @throws ClusterDirError
 */
export function rejectHttpCluster({ steering }: Member, given: GivenFlags, dataDir: string): void {
  const advertisesHttp = given.get("initial-advertise-peer-urls")!.includes("http://");
  if (given.has("allow-http") || advertisesHttp) return;

  const peerUrls = steering.loggedMembership().members.flatMap((member) => member.peerUrls);
  const httpUrls = peerUrls.filter((url) => url.startsWith("http:"));
  if (httpUrls.length === 0) return;
  // The check does not apply if authentication is enabled already, and some peer URL is not http.
  const isPartlySecured = steering.isAuthEnabled && httpUrls.length < peerUrls.length;
  if (isPartlySecured) return;

  rejectDirectory(
    `${dataDir} has the data of a cluster that uses http (${httpUrls.join(", ")}). For a new cluster, give an empty --data-dir. ` +
      "To move this cluster to TLS, restart its members one at a time with --allow-http=all, then with --allow-http=clients, " +
      "and then without that flag (docs/start/secure-cluster.md)",
  );
}
