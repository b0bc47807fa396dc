/**
 * Finds all names of an IP address, as the resolver in etcd's releases does: the names in
 * /etc/hosts, or else the PTR records. The system's resolver returns only the first name, but a
 * peer's certificate may match any of them.
 */
import { Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import { isNameAbsent, linesOfHosts, sourcesOfHosts } from "./resolver-config.ts";
import { readSystemFile } from "../system-files.ts";

/** The lookup waits for several seconds in all, because no other lookup can find these names. */
const RESOLVER_OPTIONS = { timeout: 1_000, tries: 3 };
/** Matches one label of a host name, which neither begins nor ends with a hyphen. */
const LABEL = /^(?!-)[\w-]{1,63}(?<!-)$/;

/**
 * Returns the names of an address from the first source that has any. Malformed names are dropped,
 * so the result may be empty. The lookup needs no thread.
 *
 * @throws Error if no name is found, if the name servers do not respond, or outside Linux
 */
export async function lookUpAllNames(address: string): Promise<string[]> {
  if (process.platform !== "linux") {
    throw new Error("only the system's resolver knows where names are looked up");
  }
  for (const source of lookupOrder(readSystemFile("/etc/nsswitch.conf"))) {
    const names =
      source === "files"
        ? namesInHosts(readSystemFile("/etc/hosts"), address)
        : await namesInDns(address);
    if (names.length > 0) return names.filter(isHostName);
  }
  throw new Error(`no name of ${address} was found`);
}

/**
 * Returns the sources to ask, in the order of nsswitch.conf. If the file does not list `dns`, any
 * other source except `files`, such as `resolve`, stands for DNS.
 */
export function lookupOrder(nsswitch: string): ("files" | "dns")[] {
  let sources = sourcesOfHosts(nsswitch);
  if (sources.includes("dns")) {
    sources = sources.filter((source) => source === "files" || source === "dns");
  }
  return [...new Set(sources.map((source) => (source === "files" ? "files" : "dns")))];
}

/**
 * Returns the names and aliases that the text of a hosts file gives to an address, from all its
 * lines.
 */
export function namesInHosts(hosts: string, address: string): string[] {
  const wanted = canonical(address);
  return linesOfHosts(hosts).flatMap(([listed = "", ...names]) =>
    canonical(listed) === wanted ? names : [],
  );
}

/** Returns the name under which DNS has the PTR records of an address. */
export function reverseNameOf(address: string): string {
  if (isIP(address) === 4) return `${address.split(".").reverse().join(".")}.in-addr.arpa`;

  // An IPv6 address is written as all its 32 hexadecimal digits, in reverse order.
  const [before = [], after = []] = canonical(address)
    .split("::")
    .map((part) => part.match(/[^:]+/g) ?? []);
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => "0");
  const digits = [...before, ...zeros, ...after].flatMap((group) =>
    group.padStart(4, "0").split(""),
  );
  return `${digits.reverse().join(".")}.ip6.arpa`;
}

/**
 * Returns whether a name is a well-formed host name. A PTR record can hold any bytes, and a name
 * with an escaped dot, such as `a\.corp.test`, must not pass for a name in `corp.test`.
 */
export function isHostName(name: string): boolean {
  const labels = name.replace(/\.$/, "").split(".");
  return labels.every((label) => LABEL.test(label));
}

/**
 * Returns the PTR records of an address. It avoids `Resolver.reverse`, which also reads /etc/hosts,
 * by rules of its own.
 */
async function namesInDns(address: string): Promise<string[]> {
  // An address with a zone has a meaning only on its own link.
  if (address.includes("%")) return [];
  try {
    return await new Resolver(RESOLVER_OPTIONS).resolvePtr(reverseNameOf(address));
  } catch (error) {
    if (isNameAbsent(error)) return [];
    throw error;
  }
}

/** Returns the canonical spelling of an IPv6 address. Any other text is returned unchanged. */
function canonical(address: string): string {
  if (isIP(address) !== 6) return address;
  return address.replace(/^[^%]+/, (withoutZone) =>
    new URL(`http://[${withoutZone}]`).hostname.slice(1, -1),
  );
}
