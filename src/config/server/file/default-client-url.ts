/**
 * Chooses the client URL that a member advertises if its configuration file sets only
 * `listen-client-urls`. etcd accepts such a file, although it requires both settings when they come
 * from flags or variables.
 */
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { flagDescription } from "../flags.ts";
import { splitUrls } from "../urls.ts";

/**
 * Returns the URL to advertise, as etcd chooses it. If the first listen URL has the host `0.0.0.0`,
 * that is the address of the default route, with the same port. Otherwise, or if that address is
 * unknown, it is the flag's default.
 */
export function defaultClientUrl(listenUrls: string, maybeHost = maybeDefaultRouteHost): string {
  const flagDefault = flagDescription("advertise-client-urls").default;
  const firstUrl = splitUrls(listenUrls)[0]!;
  const port = /^https?:\/\/0\.0\.0\.0:(\d+)$/.exec(firstUrl)?.[1];
  if (port === undefined) return flagDefault;

  const host = maybeHost();
  return host === undefined ? flagDefault : `http://${host}:${port}`;
}

/** Returns the IPv4 address of the network interface that has the default route, if it is known. */
function maybeDefaultRouteHost(): string | undefined {
  try {
    // Each line begins with an interface and a destination. The default route's destination is 0.
    const routes = readFileSync("/proc/net/route", "latin1");
    const interfaceName = /^(\S+)\s+0{8}\s/m.exec(routes)?.[1];
    if (interfaceName === undefined) return undefined;
    return networkInterfaces()[interfaceName]?.find(({ family }) => family === "IPv4")?.address;
  } catch {
    // The system is not Linux, or this service may not list the interfaces.
    return undefined;
  }
}
