/**
 * Checks the name constraints of an authority (RFC 5280, 4.2.1.10) like Go: each name in the
 * certificates below it, including intermediate authorities, must be permitted and not excluded.
 */
import { isIP } from "node:net";
import type { GeneralName, NameConstraints, ParsedCertificate } from "./parsed-certificate.ts";

/**
 * Returns why an authority's name constraints forbid a chain, in Go's words, or undefined if they
 * allow it.
 *
 * @param chain the certificates below the authority, with the leaf first
 */
export function nameConstraintProblem(
  { nameConstraints }: ParsedCertificate,
  chain: readonly ParsedCertificate[],
): string | undefined {
  if (nameConstraints === undefined) return undefined;
  const name = chain
    .flatMap(({ names = [] }) => names)
    .find((candidate) => !isPermitted(candidate, nameConstraints));
  if (name === undefined) return undefined;
  const text = name.kind === "ip" ? [...name.value].join(".") : name.value.toString("latin1");
  return `x509: a root or intermediate certificate is not authorized to sign for this name: ${text}`;
}

/** Returns whether an authority with these constraints may sign a name. */
export function isPermitted(name: GeneralName, constraints: NameConstraints): boolean {
  if (name.kind === "other") return true;

  // A name that cannot be compared is forbidden, even if no constraint has its kind.
  const host = comparablePartOf(name);
  if (host === undefined) return false;

  const ofKind = (list: readonly GeneralName[]): GeneralName[] =>
    list.filter(({ kind }) => kind === name.kind);
  const isExcluded = ofKind(constraints.excluded).some(
    (constraint) => matches(host, constraint) || wildcardCovers(host, constraint),
  );
  if (isExcluded) return false;

  // Without a permitted name of this kind, all names of this kind are permitted.
  const permitted = ofKind(constraints.permitted);
  return permitted.length === 0 || permitted.some((constraint) => matches(host, constraint));
}

/** Returns whether a constraint is well-formed, so that Go accepts a certificate that has it. */
export function isConstraint({ kind, value }: GeneralName): boolean {
  if (kind === "other") return true;
  if (kind === "ip") {
    // The value is an IPv4 or IPv6 address, followed by its mask.
    return (value.length === 8 || value.length === 32) && isMask(value.subarray(value.length / 2));
  }
  const text = value.toString("latin1");
  if (kind === "email" && text.includes("@")) return isMailbox(text);
  if (kind === "uri" && isIP(text) !== 0) return false;
  return text === "" || isDomain(text.replace(/^\./, ""));
}

/** Returns whether the bits are ones followed by zeros, as in a network mask. */
function isMask(bytes: Uint8Array): boolean {
  return /^1*0*$/.test([...bytes].map((byte) => byte.toString(2).padStart(8, "0")).join(""));
}

/**
 * Matches an email address without quotes and backslashes, which would allow several notations of
 * the same mailbox.
 */
const MAILBOX = /^[\w!#$%&'*+\-/=?^`{|}~]+(?:\.[\w!#$%&'*+\-/=?^`{|}~]+)*@[^@]+$/;
/**
 * Matches a URI of a simple form, and captures its host. Programs disagree about the host of other
 * URIs.
 */
const URI = /^[a-z][a-z\d+.-]*:\/\/(?:[\w.~!$&'()*+,;=:-]*@)?([\w.~-]+)(?::\d*)?(?:[/?#].*)?$/i;

function isMailbox(text: string): boolean {
  return MAILBOX.test(text) && isDomain(text.replace(/^.*@/, ""));
}

/**
 * Returns the part of a name that is compared with constraints: the bytes of an IP address, a whole
 * email address or DNS name, or the host of a URI. Returns undefined if the name is malformed.
 */
function comparablePartOf({ kind, value }: GeneralName): string | Buffer | undefined {
  if (kind === "ip") return value;
  const text = value.toString("latin1");
  if (kind === "email") return isMailbox(text) ? text : undefined;
  if (kind === "dns") return isDomain(text) ? text : undefined;

  const uriHost = URI.exec(text)?.[1] ?? "";
  return isDomain(uriHost) && isIP(uriHost) === 0 ? uriHost : undefined;
}

/** Returns whether the comparable part of a name lies within a constraint of the same kind. */
function matches(host: string | Buffer, { kind, value }: GeneralName): boolean {
  if (typeof host !== "string") {
    // The constraint is an address, followed by its mask.
    if (value.length !== 2 * host.length) return false;
    return host.every((byte, at) => ((byte ^ value[at]!) & value[host.length + at]!) === 0);
  }

  const constraint = value.toString("latin1");
  if (constraint === "") return true;
  if (kind !== "email") return isInDomain(host, constraint);

  // A constraint on email addresses is either a domain or a single mailbox.
  const [mailbox, domain] = host.split("@") as [string, string];
  if (!constraint.includes("@")) return isInDomain(domain, constraint);
  const [wantedMailbox, wantedDomain] = constraint.split("@") as [string, string];
  return mailbox === wantedMailbox && domain.toLowerCase() === wantedDomain.toLowerCase();
}

/**
 * Returns whether a wildcard name, such as `*.example.com`, stands for an excluded name, such as
 * `a.example.com`, among other names.
 */
function wildcardCovers(host: string | Buffer, { value }: GeneralName): boolean {
  if (typeof host !== "string" || !host.startsWith("*")) return false;
  const afterFirstLabel = (name: string): string => name.toLowerCase().replace(/^[^.]*/, "");
  return (
    afterFirstLabel(host) !== "" &&
    afterFirstLabel(value.toString("latin1")) === afterFirstLabel(host)
  );
}

/**
 * Returns whether a name is the domain or lies below it. A domain with a leading dot includes only
 * the names below it.
 */
function isInDomain(name: string, domain: string): boolean {
  const labels = labelsOf(name);
  const wanted = labelsOf(domain.replace(/^\./, ""));
  if (labels.length < wanted.length + (domain.startsWith(".") ? 1 : 0)) return false;
  return wanted.every((label, at) => labels[labels.length - wanted.length + at] === label);
}

/** Returns whether a text consists of non-empty labels of printable ASCII without spaces. */
export function isDomain(text: string): boolean {
  return labelsOf(text).every((label) => /^[\x21-\x7e]+$/.test(label));
}

function labelsOf(name: string): string[] {
  return name.toLowerCase().split(".");
}
