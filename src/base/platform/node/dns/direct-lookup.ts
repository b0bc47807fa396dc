/**
 * Looks names up as Go's resolver does: in /etc/hosts, then at the name servers of
 * /etc/resolv.conf. Unlike the system's resolver, this needs no thread.
 */
import { Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import {
  candidatesOf,
  isNameAbsent,
  linesOfHosts,
  sourcesOfHosts,
  systemSettings,
} from "./resolver-config.ts";
import { readSystemFile } from "../system-files.ts";

/** A lookup without a response ends soon, so that the next lookup notices when the name is back. */
const RESOLVER_OPTIONS = { timeout: 1_000, tries: 1 };
/**
 * Matches the sources of nsswitch.conf that know only this machine and its link, or that ask the
 * same name servers as `dns`.
 */
const LOCAL_SOURCE = /^(?:files|myhostname|mymachines|mdns[46]?_minimal|resolve)$/;
/** Matches the names that must not be sent to a name server (RFC 6761). */
const LOCALHOST = /(?:^|\.)localhost\.?$/i;
/** The environment variables that change how the system's resolver looks names up. */
const RESOLVER_VARIABLES = ["LOCALDOMAIN", "RES_OPTIONS", "HOSTALIASES"];

/**
 * Returns the addresses of a name. Of the addresses from DNS, the IPv4 addresses come first.
 *
 * @throws Error if no address is found, or if the system may look the name up differently
 */
export async function lookUpDirectly(name: string): Promise<string[]> {
  if (!matchesSystemResolver()) {
    throw new Error("only the system's resolver knows where names are looked up");
  }

  const listed = addressesInHosts(readSystemFile("/etc/hosts"), name);
  if (listed.length > 0) return listed;

  // A new resolver reads resolv.conf again.
  const resolver = new Resolver(RESOLVER_OPTIONS);
  const candidates = LOCALHOST.test(name) ? [] : candidatesOf(name, systemSettings());
  for (const candidate of candidates) {
    const outcomes = await Promise.allSettled([
      resolver.resolve4(candidate),
      resolver.resolve6(candidate),
    ]);
    const found = outcomes.flatMap((outcome) =>
      outcome.status === "fulfilled" ? outcome.value : [],
    );
    if (found.length > 0) return found;
    // Go on only if the candidate certainly does not exist. After a timeout, the next search domain
    // could give the address of another host.
    if (!outcomes.every(isAbsent)) break;
  }
  throw new Error(`no address of ${name} was found`);
}

/**
 * Returns whether the system finds names in the same places as this lookup. Otherwise only the
 * system's resolver can be trusted.
 */
function matchesSystemResolver(): boolean {
  if (process.platform !== "linux") return false;
  if (RESOLVER_VARIABLES.some((variable) => process.env[variable] !== undefined)) return false;
  return usesHostsThenDns(readSystemFile("/etc/nsswitch.conf"));
}

/**
 * Returns whether a system with this nsswitch.conf asks /etc/hosts before DNS, and no directory
 * service such as LDAP or NIS before DNS.
 */
export function usesHostsThenDns(nsswitch: string): boolean {
  const sources = sourcesOfHosts(nsswitch);
  const beforeDns = sources.slice(0, Math.max(0, sources.indexOf("dns")));
  return beforeDns.includes("files") && beforeDns.every((source) => LOCAL_SOURCE.test(source));
}

/** Returns the addresses that the text of a hosts file gives to a name. */
export function addressesInHosts(hosts: string, name: string): string[] {
  const wanted = name.toLowerCase();
  return linesOfHosts(hosts).flatMap(([address = "", ...names]) => {
    const isMatch = isIP(address) !== 0 && names.some((listed) => listed.toLowerCase() === wanted);
    return isMatch ? [address] : [];
  });
}

/** Returns whether a query that gave no address was answered, and did not time out or fail. */
function isAbsent(outcome: PromiseSettledResult<unknown>): boolean {
  return outcome.status === "fulfilled" || isNameAbsent(outcome.reason);
}
