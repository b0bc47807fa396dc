/**
 * Resolves host names and addresses for the whole thread. All such lookups go through this file,
 * because Node's own lookups would queue behind each name that gets no response. `name-cache.ts`
 * explains how that is avoided.
 */
import { ADDRCONFIG, lookup, lookupService } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { lookUpAllNames } from "./address-names.ts";
import { NodeClock } from "../clock.ts";
import { lookUpDirectly } from "./direct-lookup.ts";
import { type Lookup, NameCache } from "./name-cache.ts";
import { whilePending } from "./pending-lookups.ts";

/** The addresses of names, in all families. */
const hostLookups = cacheOf((name) => askSystem(name, 0), lookUpDirectly);
/**
 * The addresses of names, only in the families that this machine has, as Node's sockets ask for
 * them.
 */
const socketLookups = cacheOf(
  (name) => askSystem(name, process.platform === "win32" ? 0 : ADDRCONFIG),
  lookUpDirectly,
);
/** The names of addresses. */
const reverseLookups = cacheOf(askSystemForNames, lookUpAllNames);

/**
 * Returns the addresses of a host, with the preferred address first.
 *
 * @param mayBeOld allows the last known addresses while DNS is slow or down
 * @throws the resolver's error
 */
export function resolveHost(host: string, mayBeOld = false): Promise<readonly string[]> {
  return isIP(host) === 0 ? hostLookups.lookUp(host, mayBeOld) : Promise.resolve([host]);
}

/**
 * Returns a clause to append to the error of a connection that has timed out. It is empty unless
 * the lookup of the host's name is pending, or got no response.
 */
export function lookupRemark(host: string): string {
  return hostLookups.isPending(host) ? `, and the name server has not responded for ${host}` : "";
}

/**
 * Returns whether any name of an address satisfies `isWanted`.
 *
 * @throws the resolver's error
 */
export async function hasName(
  address: string,
  isWanted: (name: string) => boolean,
): Promise<boolean> {
  // Ask the system first, because it knows more sources, such as LDAP. Its failure is not final: it
  // also fails if the first name is malformed, although a later name may be wanted.
  const firstNames = await reverseLookups.lookUp(address).catch(() => []);
  if (firstNames.some(isWanted)) return true;

  // The system returns only the first name, so look for the other names directly.
  const allNames = await whilePending(lookUpAllNames(address));
  return allNames.some(isWanted);
}

/** Like `resolveHost`, in the form of the option `lookup` of a socket or an HTTP agent. */
export const lookUpForSocket: LookupFunction = (host, options, done) => {
  const succeed = (addresses: readonly string[]): void => {
    const all = addresses.map((address) => ({ address, family: isIP(address) }));
    if (options.all === true) done(null, all);
    else done(null, all[0]!.address, all[0]!.family);
  };
  const fail = (error: Error): void => done(error, []);
  socketLookups.lookUp(host).then(succeed, fail);
};

/** Creates a cache whose lookups are counted by `pending-lookups.ts`. */
function cacheOf(system: Lookup, direct: Lookup): NameCache {
  return new NameCache(
    { system: (name) => whilePending(system(name)), direct: (name) => whilePending(direct(name)) },
    new NodeClock(),
  );
}

/** Calls `getaddrinfo`. */
function askSystem(name: string, hints: number): Promise<string[]> {
  return new Promise((resolve, reject) => {
    lookup(name, { all: true, hints }, (error, found) => {
      if (error) reject(error);
      else resolve(found.map(({ address }) => address));
    });
  });
}

/** Calls `getnameinfo`, which returns a single name. */
function askSystemForNames(address: string): Promise<string[]> {
  return new Promise((resolve, reject) => {
    lookupService(address, 0, (error, name) => {
      if (error) reject(error);
      else resolve([name]);
    });
  });
}
