/** Reads the page `/walnut/security`. No I/O. */
import type { CertificateSummary, PortSecurity, SecurityPage } from "../../../base/security-page.js";
import { fieldsOf, parseJson, textOf } from "./journal.js";

const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
const text = (value: unknown): string => textOf(value) ?? "";

/** Null for any other page, such as that of a proxy. */
export function parseSecurityPage(body: string): SecurityPage | null {
  const { isAuthEnabled, plainClientUrls, client, peer } = fieldsOf(parseJson(body));
  return typeof isAuthEnabled === "boolean"
    ? { isAuthEnabled, plainClientUrls: listOf(plainClientUrls).map(text), client: portOf(client), peer: portOf(peer) }
    : null;
}

function portOf(value: unknown): PortSecurity {
  const { openUrls, authorities, inUse } = fieldsOf(value);
  return {
    openUrls: listOf(openUrls).map(text),
    authorities: listOf(authorities)
      .map(fieldsOf)
      .map(({ id, isSigner, ...rest }) => ({ ...summaryOf(rest), id: text(id), isSigner: isSigner === true })),
    inUse: listOf(inUse)
      .map(fieldsOf)
      .map(({ authorityId, address, connectedAt, connections, ...rest }) => ({
        ...summaryOf(rest),
        authorityId: textOf(authorityId),
        address: text(address),
        connectedAt: text(connectedAt),
        connections: typeof connections === "number" ? connections : 0,
      })),
  };
}

function summaryOf({
  subject,
  issuer,
  notBefore,
  notAfter,
  canSign,
}: Readonly<Record<string, unknown>>): CertificateSummary {
  return {
    subject: text(subject),
    issuer: text(issuer),
    notBefore: text(notBefore),
    notAfter: text(notAfter),
    canSign: canSign === true,
  };
}
