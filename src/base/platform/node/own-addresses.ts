/** The IP addresses of this machine. */
import { SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import { readSystemFile } from "./system-files.ts";

/** Returns the IP addresses of all network interfaces. */
export function ownAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((list = []) =>
      list.map(({ address }) => address),
    );
  } catch {
    // Node asks through an `AF_NETLINK` socket, which hardened services may not open. Linux also
    // lists the addresses in two files.
    return addressesIn(
      readSystemFile("/proc/self/net/fib_trie"),
      readSystemFile("/proc/self/net/if_inet6"),
    );
  }
}

/** Returns the local addresses in the texts of Linux's `fib_trie` (IPv4) and `if_inet6` (IPv6). */
export function addressesIn(routes: string, ipv6: string): string[] {
  const version4 = [...routes.matchAll(/-- ([\d.]+)\n(?: +\/.*\n)*? +\/32 host LOCAL/g)].map(
    ([, address]) => address!,
  );
  const version6 = (ipv6.match(/^[\da-f]{32}/gm) ?? []).map(
    (digits) =>
      new SocketAddress({ address: digits.match(/.{4}/g)!.join(":"), family: "ipv6" }).address,
  );
  return [...new Set([...version4, ...version6])];
}
