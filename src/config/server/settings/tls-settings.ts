/**
 * Converts the TLS flags to the options of the client port or of the peer port. Most flags exist
 * once for each port. The flags for the versions and cipher suites apply to both.
 */
import type { PeerTls, ServerFlagsTls } from "../../../host/ports/tls.ts";
import { type TlsVersion, versionsProblem } from "../../../net/tls/settings.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { flagDescription, type FlagName } from "../flags.ts";
import { type GivenFlags, valuesOf } from "../given-flags.ts";

/**
 * Returns the TLS options of a port, or undefined if no flag configures TLS for it.
 *
 * @throws ArgumentError for versions and cipher suites that etcd does not accept
 */
export function tlsOf(given: GivenFlags, port: "client" | "peer"): PeerTls | undefined {
  const { text, path, toggle } = valuesOf(given);
  const minVersion = text("tls-min-version");
  const maxVersion = text("tls-max-version");
  const cipherSuites = listOf(given, "cipher-suites");
  const problem = versionsProblem({ minVersion, maxVersion, cipherSuites });
  if (problem !== undefined) {
    rejectFlag(`${problem}: check --tls-min-version, --tls-max-version and --cipher-suites`);
  }

  // Most flags of the client port have no prefix. The three that use `port` begin with `client-`.
  const prefix = port === "peer" ? "peer-" : "";
  const caKeyFile = path(`${prefix}ca-key-file`);
  const certificateHosts = listOf(given, "certificate-hosts")
    .map((host) => host.trim())
    .filter((host) => host !== "");

  const tls: ServerFlagsTls = {
    ...(given.has("cluster-dir") && { clusterDir: path("cluster-dir") }),
    certFile: path(`${prefix}cert-file`),
    keyFile: path(`${prefix}key-file`),
    clientCertFile: path(`${prefix}client-cert-file`),
    clientKeyFile: path(`${prefix}client-key-file`),
    trustedCaFile: path(`${prefix}trusted-ca-file`),
    ...(caKeyFile !== undefined && { caKeyFile, certificateHosts }),
    clientCertAuth: toggle(`${prefix}client-cert-auth`),
    crlFile: path(`${port}-crl-file`),
    allowedCommonNames: listOf(given, `${port}-cert-allowed-cn`),
    allowedHostnames: listOf(given, `${port}-cert-allowed-hostname`),
    ...(port === "peer" && { anyClientAddress: toggle("peer-skip-client-san-verification") }),
    auto: toggle(`${prefix}auto-tls`),
    selfSignedValidityYears: Number(text("self-signed-cert-validity")),
    cipherSuites,
    minVersion: (minVersion || undefined) as TlsVersion | undefined,
    maxVersion: (maxVersion || undefined) as TlsVersion | undefined,
  };
  return configuresTls(tls) ? tls : undefined;
}

/**
 * Returns the elements of a list flag. As in etcd, an empty value is a list with one empty element.
 * That element matches no name in a certificate, and is not the name of any cipher suite.
 */
function listOf(given: GivenFlags, name: FlagName): string[] {
  return given.get(name)?.split(",") ?? [];
}

/** Whether any option is set that configures TLS by itself. */
function configuresTls(tls: PeerTls): boolean {
  const files = [
    tls.certFile,
    tls.keyFile,
    tls.clientCertFile,
    tls.clientKeyFile,
    tls.trustedCaFile,
    tls.caKeyFile,
    tls.crlFile,
  ];
  const lists = [tls.allowedCommonNames, tls.allowedHostnames, tls.cipherSuites];

  const hasFile = files.some((file) => file !== undefined);
  const hasList = lists.some((list) => list !== undefined && list.length > 0);
  const hasVersion =
    tls.maxVersion !== undefined || tls.minVersion !== flagDescription("tls-min-version").default;
  const hasToggle = [tls.clientCertAuth, tls.auto, tls.anyClientAddress].includes(true);
  return hasFile || hasList || hasVersion || hasToggle;
}
