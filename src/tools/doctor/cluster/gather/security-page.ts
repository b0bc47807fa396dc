/** Reads the page `/walnut/security`. No I/O. */
import type { DeniedCall } from "../../../../base/reports/denied-call.ts";
import { fieldsOf, maybeJson, textOf } from "../../../../base/input/json.ts";
import type {
  CertificateSummary,
  ClusterDirFile,
  PortSecurity,
  SecurityPage,
} from "../../../../base/reports/security-page.ts";

const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
const text = (value: unknown): string => textOf(value) ?? "";

/** Null for any other page, such as that of a proxy. */
export function parseSecurityPage(body: string): SecurityPage | null {
  const { isAuthEnabled, plainClientUrls, client, peer, folder, denied } = fieldsOf(
    maybeJson(body),
  );
  if (typeof isAuthEnabled !== "boolean") return null;
  return {
    isAuthEnabled,
    plainClientUrls: listOf(plainClientUrls).map(text),
    client: portOf(client),
    peer: portOf(peer),
    ...(Array.isArray(folder) ? { folder: folder.map(fileOf) } : {}),
    denied: listOf(denied).map(deniedOf),
  };
}

function deniedOf(value: unknown): DeniedCall {
  const { user, action, at, grant, holder } = fieldsOf(value);
  const { role, isNewRole, type, flags, keys } = fieldsOf(grant);
  const words = {
    role: text(role),
    type: text(type),
    flags: listOf(flags).map(text),
    keys: listOf(keys).map(text),
  };
  const call = {
    user: text(user),
    action: text(action),
    at: typeof at === "number" ? at : 0,
    holder: textOf(holder) ?? undefined,
  };
  return role === undefined
    ? call
    : { ...call, grant: { ...words, isNewRole: isNewRole === true } };
}

function fileOf(value: unknown): ClusterDirFile {
  const { name, fingerprint, keyedWith, awaitsRestart, isNotInUse } = fieldsOf(value);
  return {
    name: text(name),
    fingerprint: textOf(fingerprint),
    keyedWith: textOf(keyedWith) ?? undefined,
    awaitsRestart: awaitsRestart === true,
    isNotInUse: isNotInUse === true,
  };
}

function portOf(value: unknown): PortSecurity {
  const { openUrls, authorities, inUse, revoked, revokedEarlier } = fieldsOf(value);
  return {
    ...(Array.isArray(revoked) ? { revoked: revoked.map(text) } : {}),
    revokedEarlier: listOf(revokedEarlier).map(text),
    openUrls: listOf(openUrls).map(text),
    authorities: listOf(authorities)
      .map(fieldsOf)
      .map(({ id, isSigner, ...rest }) => ({
        ...summaryOf(rest),
        id: text(id),
        isSigner: isSigner === true,
      })),
    inUse: listOf(inUse)
      .map(fieldsOf)
      .map(
        ({
          authorityId,
          address,
          tokenUsers,
          firstConnectedAt,
          connectedAt,
          connections,
          ...rest
        }) => ({
          ...summaryOf(rest),
          authorityId: textOf(authorityId),
          address: text(address),
          tokenUsers: listOf(tokenUsers).map(text),
          firstConnectedAt: textOf(firstConnectedAt) ?? undefined,
          connectedAt: text(connectedAt),
          connections: typeof connections === "number" ? connections : 0,
        }),
      ),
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
