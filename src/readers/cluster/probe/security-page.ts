/**
 * Parses the JSON page `/walnut/security` for `walnut doctor`. On it, a member reports its open
 * ports, its certificate authorities, its clients' certificates, and the calls that it has denied.
 *
 * A member of another release may lack some fields, so a missing or malformed field is left out, or
 * gets a neutral value.
 */
import type { CertificateSummary, UsedCertificate } from "../../../base/certificates.ts";
import type { DeniedCall, Grant } from "../../../server/reports/denied-call.ts";
import { fieldsOf, maybeJson, textOf } from "../../../base/input/json.ts";
import type {
  ClusterDirFile,
  PortSecurity,
  SecurityPage,
} from "../../../server/reports/security-page.ts";

/** Returns null if the text is some other page, such as that of a proxy. */
export function parseSecurityPage(body: string): SecurityPage | null {
  const page = fieldsOf(maybeJson(body));
  const { isAuthEnabled, plainClientUrls, client, peer, folder, denied } = page;
  if (typeof isAuthEnabled !== "boolean") return null;
  return {
    isAuthEnabled,
    plainClientUrls: textsOf(plainClientUrls),
    client: parsePort(client),
    peer: parsePort(peer),
    ...(Array.isArray(folder) && { folder: folder.map(parseFile) }),
    denied: listOrEmpty(denied).map(parseDeniedCall),
  };
}

function parseDeniedCall(value: unknown): DeniedCall {
  const { user, action, at, grant: grantField, holder } = fieldsOf(value);
  const grant = maybeGrant(grantField);
  return {
    user: textOrEmpty(user),
    action: textOrEmpty(action),
    at: typeof at === "number" ? at : 0,
    holder: textOf(holder) ?? undefined,
    ...(grant !== undefined && { grant }),
  };
}

function maybeGrant(value: unknown): Grant | undefined {
  const { role, isNewRole, type, flags, keys } = fieldsOf(value);
  if (role === undefined) return undefined;
  return {
    role: textOrEmpty(role),
    type: textOrEmpty(type),
    flags: textsOf(flags),
    keys: textsOf(keys),
    isNewRole: isNewRole === true,
  };
}

/** Parses the description of one file of the member's cluster directory. */
function parseFile(value: unknown): ClusterDirFile {
  const { name, fingerprint, keyedWith, awaitsRestart, isNotInUse } = fieldsOf(value);
  return {
    name: textOrEmpty(name),
    fingerprint: textOf(fingerprint),
    keyedWith: textOf(keyedWith) ?? undefined,
    awaitsRestart: awaitsRestart === true,
    isNotInUse: isNotInUse === true,
  };
}

function parsePort(value: unknown): PortSecurity {
  const { openUrls, authorities, inUse, revoked, revokedEarlier } = fieldsOf(value);
  return {
    ...(Array.isArray(revoked) && { revoked: textsOf(revoked) }),
    revokedEarlier: textsOf(revokedEarlier),
    openUrls: textsOf(openUrls),
    authorities: listOrEmpty(authorities).map(parseAuthority),
    inUse: listOrEmpty(inUse).map(parseUsedCertificate),
  };
}

function parseAuthority(value: unknown): PortSecurity["authorities"][number] {
  const { id, isSigner } = fieldsOf(value);
  return { ...parseSummary(value), id: textOrEmpty(id), isSigner: isSigner === true };
}

function parseUsedCertificate(value: unknown): UsedCertificate {
  const { authorityId, address, tokenUsers, firstConnectedAt, connectedAt, connections } =
    fieldsOf(value);
  return {
    ...parseSummary(value),
    authorityId: textOf(authorityId),
    address: textOrEmpty(address),
    tokenUsers: textsOf(tokenUsers),
    firstConnectedAt: textOf(firstConnectedAt) ?? undefined,
    connectedAt: textOrEmpty(connectedAt),
    connections: typeof connections === "number" ? connections : 0,
  };
}

function parseSummary(value: unknown): CertificateSummary {
  const { subject, issuer, notBefore, notAfter, canSign } = fieldsOf(value);
  return {
    subject: textOrEmpty(subject),
    issuer: textOrEmpty(issuer),
    notBefore: textOrEmpty(notBefore),
    notAfter: textOrEmpty(notAfter),
    canSign: canSign === true,
  };
}

function listOrEmpty(value: unknown): unknown[] {
  return Array.isArray(value) ? value : [];
}

function textOrEmpty(value: unknown): string {
  return textOf(value) ?? "";
}

function textsOf(value: unknown): string[] {
  return listOrEmpty(value).map(textOrEmpty);
}
