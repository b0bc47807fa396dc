/**
 * Checks the names in the other side's certificate against the allowed names, and against the
 * address that a client connects from. The rules are etcd's, so that both servers accept the same
 * certificates.
 */
import type { X509Certificate } from "node:crypto";
import { hasName, resolveHost } from "../../base/platform/node/dns/names.ts";
import type { TlsSettings } from "./settings.ts";
import { hostsOf, isValidForHost } from "./x509/hosts.ts";

/** Returns the common name: the last if there are several, and the empty string if there is none. */
export function commonNameOf(certificate: X509Certificate): string {
  // The legacy object has the plain names. The text in `subject` escapes commas and backslashes.
  const { subject } = certificate.toLegacyObject() as {
    readonly subject?: { readonly CN?: string | string[] };
  };
  const names = subject?.CN ?? "";
  return typeof names === "string" ? names : (names.at(-1) ?? "");
}

/**
 * Returns why the allowed common names or hostnames exclude a certificate, or undefined if they do
 * not.
 */
export function allowedNamesProblem(
  certificate: X509Certificate,
  {
    allowedNames = [],
    allowedHostnames = [],
  }: Pick<TlsSettings, "allowedNames" | "allowedHostnames">,
): string | undefined {
  // Reading the common name is slow, so skip it if there is nothing to check.
  if (allowedNames.length === 0 && allowedHostnames.length === 0) return undefined;
  const name = commonNameOf(certificate);
  const isNameAllowed = allowedNames.length === 0 || allowedNames.includes(name);
  const hasAllowedHost = (): boolean =>
    allowedHostnames.length === 0 ||
    allowedHostnames.some((host) => isValidForHost(certificate, host));
  if (isNameAllowed && hasAllowedHost()) return undefined;
  return `client certificate authentication failed: "${name}" is not allowed`;
}

/**
 * Returns why a client's certificate does not match the address that the client connects from, or
 * undefined if it matches. This is the counterpart of etcd's `checkCertSAN`.
 *
 * A certificate matches if it lists no hosts, if it lists the address, or if one of its DNS names
 * leads to the address. The result is a promise only if a name must be resolved.
 */
export function clientAddressProblem(
  certificate: X509Certificate,
  address: string,
): string | undefined | Promise<string | undefined> {
  const { names, addresses } = hostsOf(certificate);
  if (names.length === 0 && addresses.length === 0) return undefined;
  if (addresses.length > 0 && certificate.checkIP(address) !== undefined) return undefined;
  if (names.length === 0) {
    return `x509: certificate is valid for ${addresses.join(", ")}, not ${address}`;
  }
  return anyHostMatches(names, address).then((isMatch) =>
    isMatch ? undefined : `tls: "${address}" does not match any of DNSNames "${names.join(" ")}"`,
  );
}

/**
 * Returns whether a name of the address matches one of the hosts, or one of the hosts resolves to
 * the address. All lookups run at once and the first match decides, so a slow name delays no other
 * name.
 */
function anyHostMatches(hosts: readonly string[], address: string): Promise<boolean> {
  const isListed = (found: string): boolean => {
    const name = found.replace(/\.$/, "");
    return hosts.some((host) =>
      host.startsWith("*.") ? name.endsWith(host.slice(1)) : host === name,
    );
  };
  const reverseCheck = hasName(address, isListed);
  // A wildcard cannot be resolved, so it can only match in the reverse lookup.
  const forwardChecks = hosts
    .filter((host) => !host.startsWith("*."))
    .map(async (host) => (await resolveHost(host)).includes(address));

  const { promise, resolve } = Promise.withResolvers<boolean>();
  const pendingChecks = [reverseCheck, ...forwardChecks].map(async (check) => {
    if (await check) resolve(true);
  });
  // A failed lookup counts as no match.
  void Promise.allSettled(pendingChecks).then(() => resolve(false));
  return promise;
}
