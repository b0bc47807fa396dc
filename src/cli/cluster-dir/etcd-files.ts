/**
 * The certificates and variables with which etcd takes the place of a member of a cluster
 * directory.
 */
import { join } from "node:path";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { hostOfUrl } from "../../base/addresses/addresses.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import {
  type CertificateRequest,
  issue,
  MEMBER_NAME,
  memberHosts,
} from "../../net/tls/authority.ts";
import { flagDescription, type FlagName, variableOf } from "../server/flags.ts";
import type { ClusterDir } from "./cluster-dir.ts";
import { FILES, type Port, refuse, SUGGESTED_DATA_DIR } from "./layout.ts";
import { impliedFlags } from "./member-flags.ts";
import { readConfiguration } from "./configuration.ts";
import type { Files } from "./write-files.ts";

const VARIABLES_FILE = "etcd.env";

/**
 * @param output the absolute path that the files will have @throws ClusterDirError, TlsError,
 *   ArgumentError
 */
export function etcdFiles(
  folder: ClusterDir,
  name: string,
  output: string,
  lifeMs: number | undefined,
): Files {
  const members = folder.members();
  const own = members.find((member) => member.name === name);
  if (own === undefined) {
    return refuse(
      `there is no member ${name}: name one of ${members.map((member) => member.name).join(", ")}`,
    );
  }
  const set = new Map<FlagName, string>([
    ...readConfiguration(folder).given,
    ["name", name],
    ["autopilot", "false"],
  ]);
  const flags = new Map([
    ...impliedFlags({ folder: folder.path, members, addresses: [] }, set),
    ...set,
  ]);
  // With a wrong data directory, etcd must not begin a cluster.
  flags.set("initial-cluster-state", "existing");

  const files: Record<string, string> = {};
  const add = (flag: FlagName, file: string, text: string): void => {
    files[file] = text;
    flags.set(flag, join(output, file));
  };
  const addPair = (
    prefix: "" | "peer-" | "peer-client-",
    port: Port,
    request: CertificateRequest,
  ): void => {
    const { cert, key } = issue(
      folder.authorities(port).signer,
      { ...request, commonName: MEMBER_NAME, lifeMs },
      wallNow(),
    );
    add(`${prefix}cert-file`, `${prefix}cert.pem`, cert);
    add(`${prefix}key-file`, `${prefix}key.pem`, key);
  };
  const more =
    flags
      .get("certificate-hosts")
      ?.split(",")
      .map((host) => host.trim()) ?? [];
  const hostsOf = (port: Port): string[] =>
    memberHosts(folder.authorities(port).signer, [
      ...own.peerUrls.flatMap((url) => hostOfUrl(url) ?? []),
      ...more,
    ]);
  add("trusted-ca-file", "ca.pem", folder.text(FILES.client.certificates));
  add("peer-trusted-ca-file", "peer-ca.pem", folder.text(FILES.peer.certificates));
  // etcd's gateway is a client of its own port.
  addPair("", "client", { hosts: hostsOf("client"), uses: ["server", "client"] });
  addPair("peer-", "peer", { hosts: hostsOf("peer"), uses: ["server"] });
  addPair("peer-client-", "peer", { uses: ["client"] });
  if (!set.has("client-crl-file")) flags.set("client-crl-file", join(output, FILES.revoked));
  const ofEtcd = [...flags].filter(([flag]) => flagDescription(flag).isOwn !== true);
  return {
    ...files,
    [VARIABLES_FILE]: ofEtcd
      .map(([flag, value]) => `${variableOf(flag)}=${shellWord(value)}\n`)
      .join(""),
  };
}

/** What to do with the files. */
export function etcdSteps(name: string, output: string): string[] {
  return [
    `Wrote ${output}. It must have this path on the machine of ${name}, and etcd's user must own it.`,
    `Stop ${name}, and start etcd with the same data directory:`,
    `  (set -a; . ${shellWord(join(output, VARIABLES_FILE))}; exec etcd --data-dir ${SUGGESTED_DATA_DIR})`,
    `With systemd, ${VARIABLES_FILE} is an EnvironmentFile.`,
    "",
    "etcd must not be older than the cluster's version, which `walnut endpoint status` shows.",
    `After each \`walnut authority revoke\`, copy ${FILES.revoked} from the cluster directory into this folder.`,
    "It does not renew these certificates, and it has no autopilot and no backup.",
  ];
}
