/**
 * Converts the TLS options of a port (`tls.ts`) to what `net/tls` works with: the settings from
 * which it loads the port's certificates, and a client certificate for the member's own program.
 */
import { dirname, join } from "node:path";
import { PEM_FILE, readLimitedFile } from "../../base/platform/node/limited-file.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { REVOKED_CLIENTS_FILE } from "../../server/reports/security-page.ts";
import { hostOfUrl } from "../../base/addresses/addresses.ts";
import { issue, MEMBER_NAME, readAuthorities } from "../../net/tls/authority.ts";
import { autoTls } from "../../net/tls/auto-tls.ts";
import { RevocationsFile } from "../../net/tls/revocation/revocations-file.ts";
import type { TlsSettings } from "../../net/tls/settings.ts";
import type { KeyPair } from "../../net/tls/x509/key-pair.ts";
import { makeDirectoryWithParents } from "../../server/member/start/steps/directories.ts";
import {
  type PeerTls,
  type PortTlsOptions,
  type ServerFlagsTls,
  usesGeneratedCertificate,
} from "./tls.ts";

/** Says which port a certificate is for, and under which names that port is reached. */
interface PortIdentity {
  /** A generated certificate is stored in this directory. */
  readonly dataDir: string;
  readonly port: "client" | "peer";
  /** The hosts of the listen URLs. */
  readonly hosts: readonly string[];
  readonly advertiseUrls: readonly string[] | undefined;
}

/** These hosts mean "all interfaces", so nobody verifies a certificate against them. */
const WILDCARD_HOSTS = new Set(["", "0.0.0.0", "::"]);

/**
 * Converts a port's options to settings. If the options ask for a self-signed certificate, it is
 * generated in the data directory.
 *
 * @throws TlsError, DiskError
 */
export async function tlsSettings(
  tls: ServerFlagsTls,
  identity: PortIdentity,
  platform: Platform,
): Promise<TlsSettings> {
  const { minVersion, maxVersion } = tls;
  const protocolSettings = {
    cipherSuites: tls.cipherSuites ?? [],
    ...(minVersion === undefined ? {} : { minVersion }),
    ...(maxVersion === undefined ? {} : { maxVersion }),
  };

  if (usesGeneratedCertificate(tls)) {
    await makeDirectoryWithParents(platform.disk, identity.dataDir);
    const validityYears = tls.selfSignedValidityYears;
    const generated = await autoTls({ ...identity, validityYears }, platform);
    // As in etcd, all other options are ignored: a self-signed certificate identifies nobody.
    return { ...protocolSettings, ...generated };
  }

  const { port, advertiseUrls = [] } = identity;
  return {
    ...protocolSettings,
    ...issuingSetting(tls, identity),
    served: { port, hosts: hostsThatClientsVerify(tls, advertiseUrls) },
    ...fileSetting("certificate", tls.certFile),
    ...fileSetting("key", tls.keyFile),
    ...fileSetting("clientCertificate", tls.clientCertFile),
    ...fileSetting("clientKey", tls.clientKeyFile),
    ...peerTrustSettings(tls),
    ...fileSetting("revocationList", tls.crlFile),
    ...(port === "client" ? { optionalRevocationList: revocationListPaths(tls) } : {}),
    clientCertificateRequired: tls.clientCertAuth ?? false,
    allowedNames: tls.allowedCommonNames ?? [],
    allowedHostnames: tls.allowedHostnames ?? [],
    anyClientAddress: tls.anyClientAddress ?? false,
  };
}

/** Returns the settings with which a member verifies the certificates of the members that it dials. */
export function peerTrustSettings(
  tls: PeerTls = {},
): Pick<TlsSettings, "trustedAuthority" | "serverName"> {
  const { trustedCaFile, serverName } = tls;
  return {
    ...fileSetting("trustedAuthority", trustedCaFile),
    ...(serverName === undefined ? {} : { serverName }),
  };
}

/**
 * Adds the files in the data directory that record which certificates were revoked, and which CAs
 * were removed. Without these records, an older copy of the port's revocation list or CA file would
 * make those certificates valid again.
 *
 * @throws DiskError
 */
export async function withWithdrawalRecords(
  settings: TlsSettings,
  port: PortIdentity["port"],
  dataDir: string,
  platform: Platform,
): Promise<TlsSettings> {
  const makeDirectories = (path: string): Promise<void> =>
    makeDirectoryWithParents(platform.disk, path);
  const dependencies = { ...platform, makeDirectories };

  let result = settings;
  const hasOptionalLists = (settings.optionalRevocationList ?? []).length > 0;
  if (hasOptionalLists) {
    const knownRevocations = await RevocationsFile.open(dataDir, "revoked-serials", dependencies);
    result = { ...result, knownRevocations };
  }
  if (settings.trustedAuthority !== undefined) {
    const name = `removed-${port}-authorities` as const;
    const removedAuthorities = await RevocationsFile.open(dataDir, name, dependencies);
    result = { ...result, removedAuthorities };
  }
  return result;
}

/**
 * Issues a client certificate with which an embedding program connects to its own member. Returns
 * undefined unless the port has a CA's key.
 *
 * @throws TlsError, or the error of a file that cannot be read
 */
export function maybeIssueOwnClientCertificate(tls: PortTlsOptions): KeyPair | undefined {
  const { trustedCaFile, caKeyFile } = tls;
  if (trustedCaFile === undefined || caKeyFile === undefined) return undefined;
  const certificates = { name: trustedCaFile, bytes: readLimitedFile(trustedCaFile, PEM_FILE) };
  const keys = { name: caKeyFile, bytes: readLimitedFile(caKeyFile, PEM_FILE) };
  const { signer } = readAuthorities(certificates, keys);
  return issue(signer, { commonName: MEMBER_NAME, uses: ["client"] }, wallNow());
}

/** Returns `{ [name]: { path } }` to be spread into settings, or `{}` if there is no path. */
function fileSetting<Name extends keyof TlsSettings>(
  name: Name,
  path: string | undefined,
): Partial<Record<Name, { path: string }>> {
  if (path === undefined) return {};
  return { [name]: { path } } as Record<Name, { path: string }>;
}

/** Returns the CA key and the hosts for a certificate that the port issues itself, if it does. */
function issuingSetting(
  { caKeyFile, certificateHosts = [], serverName = "" }: PeerTls,
  { advertiseUrls = [], hosts: listenHosts }: PortIdentity,
): Pick<TlsSettings, "issuing"> {
  if (caKeyFile === undefined) return {};
  const hosts = [...hostsOfUrls(advertiseUrls), ...listenHosts, ...certificateHosts, serverName];
  return { issuing: { key: { path: caKeyFile }, hosts } };
}

/**
 * Returns the paths at which a list of revoked clients may lie: in the cluster directory, and
 * beside the CA's files. The Helm chart has no cluster directory, and keeps the list beside the
 * CA's key.
 */
function revocationListPaths({ clusterDir, caKeyFile, trustedCaFile }: ServerFlagsTls): string[] {
  const caDirectories = [caKeyFile, trustedCaFile].map((file) => file && dirname(file));
  const directories = [clusterDir, ...caDirectories].filter((directory) => directory !== undefined);
  const paths = directories.map((directory) => join(directory, REVOKED_CLIENTS_FILE));
  return [...new Set(paths)];
}

/** Returns the hosts for which clients or peers will expect the port's certificate to be valid. */
function hostsThatClientsVerify(
  { serverName, caKeyFile, certificateHosts = [] }: PeerTls,
  advertiseUrls: readonly string[],
): string[] {
  const httpsUrls = advertiseUrls.filter((url) => url.startsWith("https:"));
  const dialedHosts = serverName === undefined ? hostsOfUrls(httpsUrls) : [serverName];
  const extraHosts = caKeyFile === undefined ? [] : certificateHosts;
  const hosts = new Set([...dialedHosts, ...extraHosts]);
  return [...hosts].filter((host) => !WILDCARD_HOSTS.has(host));
}

function hostsOfUrls(urls: readonly string[]): string[] {
  return urls.flatMap((url) => hostOfUrl(url) ?? []);
}
