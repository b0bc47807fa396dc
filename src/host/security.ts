/**
 * Reports, in the log and on a page for root, which ports are open to the network and which
 * certificates are in use.
 */
import type { Log } from "../base/platform/log.ts";
import {
  isOnNetwork,
  SECURITY_PATH,
  type DescribeFolder,
  type PortCertificates,
  type SecurityPage,
  type UsedCertificate,
} from "../base/reports/security-page.ts";
import type { Tls } from "../net/tls/load-tls.ts";
import { onlyGet } from "../server/api/http.ts";
import { rejectionUnlessRoot } from "../server/api/root-only.ts";
import type { PageHandler } from "../server/api/strangers.ts";
import type { MemberServices } from "../server/member/services.ts";
import { requiresCertificates, type PortTlsOptions } from "./tls.ts";

/** The client ports or the peer ports of a member. */
export interface ListeningPort {
  readonly urls: readonly string[];
  readonly options: PortTlsOptions | undefined;
  readonly tls: Tls | undefined;
}

const WAYS_OUT = {
  client: "require client certificates or enable authentication",
  peer: "require certificates of members, or let only members through a firewall",
} as const;

const NO_CERTIFICATES: PortCertificates = { authorities: [], inUse: [], revoked: [] };

/** Call it for the client port only while authentication is disabled. */
export function warnIfOpen(kind: "client" | "peer", port: ListeningPort, log: Log): void {
  const urls = openUrls(port);
  if (urls.length === 0) return;
  log.warn(
    `the ${kind} port is open to the network: anybody who can reach it can read and change all keys`,
    {
      urls: urls.join(","),
      advice: `${WAYS_OUT[kind]}; \`walnut init\` sets up a secure cluster`,
    },
  );
}

/** `GET /walnut/security`, for the client ports. */
export function securityEndpoint(
  { access, auth }: MemberServices,
  ports: () => Readonly<Record<"client" | "peer", ListeningPort>>,
  describeFolder?: DescribeFolder,
): [path: string, PageHandler] {
  const certificates = ({ tls }: ListeningPort): PortCertificates =>
    tls?.connections.report() ?? NO_CERTIFICATES;
  // `walnut certificate` puts the user into the subject. But a client with a password may be
  // another user than its certificate names.
  const isWithdrawn = ({ subject, authorityId, tokenUsers = [] }: UsedCertificate): boolean => {
    const user = /^(?:CN|O)=([\w.@-]+)$/.exec(subject)?.[1];
    if (!access.isEnabled || authorityId === null || user === undefined) return false;
    return [user, ...tokenUsers].every((name) => access.hasUser?.(name) === false);
  };
  const handler = onlyGet(async (request, isStranger: boolean) => {
    const refusal = await rejectionUnlessRoot(access, request, isStranger);
    if (refusal !== undefined) return refusal;
    const { client, peer } = ports();
    const { inUse, ...others } = certificates(client);
    const page: SecurityPage = {
      isAuthEnabled: access.isEnabled,
      plainClientUrls: client.urls.filter((url) => url.startsWith("http:")),
      client: {
        ...others,
        inUse: inUse.filter((used) => !isWithdrawn(used)),
        openUrls: access.isEnabled ? [] : openUrls(client),
      },
      peer: { ...certificates(peer), openUrls: openUrls(peer) },
      denied: access.denied?.recent(),
      folder: await describeFolder?.(
        async (password) => (await auth.hasOtherPassword?.("root", password)) === true,
      ),
    };
    return {
      status: 200,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(page),
    };
  });
  return [SECURITY_PATH, handler];
}

function openUrls({ urls, options = {} }: ListeningPort): string[] {
  return urls.filter(
    (url) => isOnNetwork(url) && !(url.startsWith("https:") && requiresCertificates(options)),
  );
}
