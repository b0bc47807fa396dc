/**
 * Creates the files with which etcd can take the place of a member of a cluster directory (`walnut
 * certificate --etcd-member`).
 *
 * etcd cannot read a cluster directory, and cannot issue its own certificates. So it gets
 * certificates as files, and the flags that the directory stands for as a file of variables.
 */
import { join } from "node:path";
import { hostOfUrl } from "../../base/addresses/addresses.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import {
  type CertificateRequest,
  issue,
  MEMBER_NAME,
  memberHosts,
} from "../../net/tls/authority.ts";
import { flagDescription, type FlagName, variableOf } from "../../config/server/flags.ts";
import type { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import { readConfiguration } from "../../config/cluster-dir/configuration.ts";
import {
  FILES,
  type Port,
  rejectCommand,
  SUGGESTED_DATA_DIR,
} from "../../config/cluster-dir/layout.ts";
import { impliedFlags } from "../../config/cluster-dir/member-flags.ts";
import type { Files } from "./write-files.ts";

const VARIABLES_FILE = "etcd.env";

/**
 * Returns the certificates, the keys and the file of variables for one member.
 *
 * @param output the absolute path of the directory that the files will be in
 * @param lifeMs the lifetime of the certificates; undefined for the default
 * @throws ClusterDirError, TlsError, ArgumentError
 */
export function etcdFiles(
  directory: ClusterDir,
  name: string,
  output: string,
  lifeMs: number | undefined,
): Files {
  const members = directory.members();
  const ownMember = members.find((member) => member.name === name);
  if (ownMember === undefined) {
    const names = members.map((member) => member.name).join(", ");
    rejectCommand(`there is no member ${name}: name one of ${names}`);
  }

  // 1. Begin with the flags that Walnut would have on this member, without autopilot.
  const explicitFlags = new Map<FlagName, string>([
    ...readConfiguration(directory).given,
    ["name", name],
    ["autopilot", "false"],
  ]);
  const facts = { clusterDir: directory.path, members, addresses: [] };
  const flags = new Map([...impliedFlags(facts, explicitFlags), ...explicitFlags]);
  // If etcd is given a wrong data directory, it must not bootstrap a new cluster.
  flags.set("initial-cluster-state", "existing");

  // 2. Add the certificates, each with the flag that names its file.
  const files: Record<string, string> = {};
  const addFile = (flag: FlagName, fileName: string, content: string): void => {
    files[fileName] = content;
    flags.set(flag, join(output, fileName));
  };
  const addKeyPair = (
    prefix: "" | "peer-" | "peer-client-",
    port: Port,
    request: CertificateRequest,
  ): void => {
    const { signer } = directory.authorities(port);
    const { cert, key } = issue(signer, { ...request, commonName: MEMBER_NAME, lifeMs }, wallNow());
    addFile(`${prefix}cert-file`, `${prefix}cert.pem`, cert);
    addFile(`${prefix}key-file`, `${prefix}key.pem`, key);
  };
  const urlHosts = ownMember.peerUrls.flatMap((url) => hostOfUrl(url) ?? []);
  const extraHosts = flags.get("certificate-hosts")?.split(",") ?? [];
  const hosts = [...urlHosts, ...extraHosts.map((host) => host.trim())];
  const hostsOf = (port: Port): string[] => memberHosts(directory.authorities(port).signer, hosts);

  addFile("trusted-ca-file", "ca.pem", directory.text(FILES.client.certificates));
  addFile("peer-trusted-ca-file", "peer-ca.pem", directory.text(FILES.peer.certificates));
  // etcd's gateway is a client of its own port, so this certificate has both uses.
  addKeyPair("", "client", { hosts: hostsOf("client"), uses: ["server", "client"] });
  addKeyPair("peer-", "peer", { hosts: hostsOf("peer"), uses: ["server"] });
  addKeyPair("peer-client-", "peer", { uses: ["client"] });
  if (!explicitFlags.has("client-crl-file")) {
    flags.set("client-crl-file", join(output, FILES.revoked));
  }

  // 3. Write the flags that etcd has as variables.
  files[VARIABLES_FILE] = [...flags]
    .filter(([flag]) => flagDescription(flag).isOwn !== true)
    .map(([flag, value]) => `${variableOf(flag)}=${shellWord(value)}\n`)
    .join("");
  return files;
}

/** Returns the lines that tell the operator how to start etcd with the files. */
export function describeEtcdFiles(name: string, output: string): string[] {
  return [
    `Wrote ${output}. It must have this path on the machine of ${name}, and etcd's user must own it.`,
    `Stop ${name}, and start etcd with the same data directory:`,
    `  (set -a; . ${shellWord(join(output, VARIABLES_FILE))}; exec etcd --data-dir ${SUGGESTED_DATA_DIR})`,
    `With systemd, ${VARIABLES_FILE} is an EnvironmentFile.`,
    "",
    "etcd must not be older than the cluster's version, which `walnut endpoint status` shows.",
    `After each \`walnut authority revoke\`, copy ${FILES.revoked} from the cluster directory into this directory.`,
    "It does not renew these certificates, and it has no autopilot and no backup.",
  ];
}
