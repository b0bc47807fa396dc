/** Checks the options of the client ports, before any port is bound or any file is read. */
import { http2CipherProblem } from "../../net/tls/cipher-suites.ts";
import { checkClientAdmission, type Listener } from "./admission-checks.ts";
import {
  type ClientPortsOptions,
  hasTlsUrl,
  type ListenUrl,
  planClientPorts,
  type PlannedPort,
} from "./client-port-plan.ts";
import { throwInvalidOptions } from "../invalid-options.ts";
import { checkTlsOptions, type ClientTls, usesGeneratedCertificate } from "./tls.ts";

/**
 * Rejects the options that etcd rejects at startup, and those that `admission-checks.ts` rejects.
 *
 * @throws MemberError `OPTIONS_INVALID`, TlsError `TLS_INVALID`
 */
export function checkClientPorts(options: ClientPortsOptions): void {
  const { clientTls = {} } = options;
  const ports = planClientPorts(options);
  checkTlsOptions(clientTls, "--");

  // As in etcd, the member's own certificate is ignored if no URL uses TLS.
  const tlsUrl = ports.flatMap(({ urls }) => urls).find((url) => url.usesTls);
  if (tlsUrl !== undefined) checkOwnCertificate(clientTls, tlsUrl);

  checkClientAdmission(
    clientTls,
    ports.filter(({ traffic }) => traffic !== "metrics").map(listenerOf),
    ports.filter(({ traffic }) => traffic === "metrics").map(listenerOf),
  );

  // Go's HTTP server requires the cipher suites of HTTP/2. The servers that etcd uses for gRPC
  // alone and for metrics do not.
  if (ports.some(servesHttpWithTls)) {
    const problem = http2CipherProblem(clientTls.cipherSuites ?? []);
    if (problem !== undefined) throwInvalidOptions(`--cipher-suites: ${problem}`);
  }
}

/** Checks that the member has a certificate with which it can serve this TLS URL. */
function checkOwnCertificate(tls: ClientTls, { flag, text }: ListenUrl): void {
  const { certFile, keyFile, caKeyFile, clientCertFile, clientKeyFile } = tls;
  const hasFile = (certFile ?? keyFile ?? caKeyFile) !== undefined;
  if (!hasFile && !usesGeneratedCertificate(tls)) {
    throwInvalidOptions(
      flag === "--listen-metrics-urls"
        ? `${flag}=${text}: client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url`
        : `${flag}: TLS key/cert (--cert-file, --key-file) must be provided for client url ${text} with HTTPS scheme (or --auto-tls)`,
    );
  }
  if ((certFile === undefined) !== (keyFile === undefined)) {
    throwInvalidOptions("--cert-file and --key-file must be set together");
  }
  if ((clientCertFile === undefined) !== (clientKeyFile === undefined)) {
    throwInvalidOptions("--client-cert-file and --client-key-file must be set together");
  }
}

function listenerOf(port: PlannedPort): Listener {
  return { url: port.urls[0]!.text, hasTls: hasTlsUrl(port) };
}

function servesHttpWithTls(port: PlannedPort): boolean {
  const servesHttp = port.traffic === "grpc+http" || port.traffic === "http";
  return servesHttp && hasTlsUrl(port);
}
