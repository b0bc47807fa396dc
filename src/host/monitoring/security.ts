/**
 * Reports how a member's ports are protected. The log gets a warning for each kind of port that
 * anybody on the network can use. `GET /walnut/security` shows the same to root, together with the
 * CAs that the ports trust and the certificates that are in use.
 */
import type { PortCertificates, UsedCertificate } from "../../base/certificates.ts";
import type { Log } from "../../base/platform/log.ts";
import {
  type DescribeClusterDir,
  SECURITY_PATH,
  type SecurityPage,
} from "../../server/reports/security-page.ts";
import { isOnNetwork } from "../../base/addresses/addresses.ts";
import type { Tls } from "../../net/tls/load-tls.ts";
import { onlyGet } from "../../server/api/http.ts";
import { rejectionUnlessRoot } from "../../server/api/root-only.ts";
import type { PageHandler } from "../../server/api/strangers.ts";
import type { MemberServices } from "../../server/member/services.ts";
import { type PortTlsOptions, requiresCertificates } from "../ports/tls.ts";

type PortKind = "client" | "peer";

/** All ports of one kind. They share their TLS options and their loaded certificates. */
interface ListeningPort {
  readonly urls: readonly string[];
  readonly options: PortTlsOptions | undefined;
  readonly tls: Tls | undefined;
}

export type ListeningPorts = Readonly<Record<PortKind, ListeningPort>>;

const ADVICE_BY_PORT_KIND = {
  client: "require client certificates or enable authentication",
  peer: "require certificates of members, or let only members through a firewall",
} as const;

const NO_CERTIFICATES: PortCertificates = { authorities: [], inUse: [], revoked: [] };

/** Matches the subject that `walnut certificate` gives a user's certificate. The group is the user. */
const USER_SUBJECT = /^(?:CN|O)=([\w.@-]+)$/;

/**
 * Logs a warning if other hosts can use the port without a certificate. Authentication protects the
 * client port too, so call this for the client port only while authentication is disabled.
 */
export function warnIfUnprotected(kind: PortKind, port: ListeningPort, log: Log): void {
  const urls = unprotectedUrls(port);
  if (urls.length === 0) return;
  log.warn(
    `the ${kind} port is open to the network: anybody who can reach it can read and change all keys`,
    {
      urls: urls.join(","),
      advice: `${ADVICE_BY_PORT_KIND[kind]}; \`walnut init\` sets up a secure cluster`,
    },
  );
}

/** @param describeClusterDir undefined unless the member was started with a cluster directory */
export function securityEndpoint(
  member: MemberServices,
  listeningPorts: () => ListeningPorts,
  describeClusterDir: DescribeClusterDir | undefined,
): [path: string, PageHandler] {
  const handler = onlyGet(async (request, isStranger: boolean) => {
    const rejection = await rejectionUnlessRoot(member.access, request, isStranger);
    if (rejection !== undefined) return rejection;
    const body = JSON.stringify(await pageContent(member, listeningPorts(), describeClusterDir));
    return { status: 200, headers: { "content-type": "application/json" }, body };
  });
  return [SECURITY_PATH, handler];
}

async function pageContent(
  { access, auth }: MemberServices,
  { client, peer }: ListeningPorts,
  describeClusterDir: DescribeClusterDir | undefined,
): Promise<SecurityPage> {
  const rootHasOtherPassword = async (password: string): Promise<boolean> =>
    (await auth.hasOtherPassword?.("root", password)) === true;
  const { inUse, ...clientCertificates } = certificatesOf(client);
  return {
    isAuthEnabled: access.isEnabled,
    plainClientUrls: client.urls.filter((url) => url.startsWith("http:")),
    client: {
      ...clientCertificates,
      inUse: inUse.filter((certificate) => !belongsToDeletedUsers(certificate, access)),
      openUrls: access.isEnabled ? [] : unprotectedUrls(client),
    },
    peer: { ...certificatesOf(peer), openUrls: unprotectedUrls(peer) },
    denied: access.denied?.recent(),
    folder: await describeClusterDir?.(rootHasOtherPassword),
  };
}

function certificatesOf({ tls }: ListeningPort): PortCertificates {
  return tls?.connections.report() ?? NO_CERTIFICATES;
}

/**
 * Whether none of the users of a certificate exists, so that it no longer counts as in use. Its
 * subject names one user. But a client that sends a password may be a different user, so the users
 * whose tokens came with the certificate count too.
 */
function belongsToDeletedUsers(
  { subject, authorityId, tokenUsers = [] }: UsedCertificate,
  access: MemberServices["access"],
): boolean {
  const subjectUser = USER_SUBJECT.exec(subject)?.[1];
  if (!access.isEnabled || authorityId === null || subjectUser === undefined) return false;
  return [subjectUser, ...tokenUsers].every((name) => access.hasUser?.(name) === false);
}

/** Returns the URLs that other hosts can connect to without a known certificate. */
function unprotectedUrls({ urls, options = {} }: ListeningPort): string[] {
  const needsCertificate = (url: string): boolean =>
    url.startsWith("https:") && requiresCertificates(options);
  return urls.filter((url) => isOnNetwork(url) && !needsCertificate(url));
}
