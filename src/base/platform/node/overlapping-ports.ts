/**
 * Serves one address of a port with a different server than the port's other addresses. A wildcard
 * address and a specific address cannot be bound to the same port on every version of Node. So only
 * the wildcard server listens, and it passes the connections on.
 */
import { isIPv6, type Server, type Socket, SocketAddress } from "node:net";
import { listeningHost, remoteHost } from "../../addresses/addresses.ts";

/**
 * Diverts to `server` the connections that the listening server `wider` accepts at the local
 * address `host`. `server` itself must not listen. Close both servers together.
 */
export function listenWithin(wider: Server, host: string, server: Server): void {
  // Spell the address as a socket reports it.
  const divertedHost = isIPv6(host)
    ? new SocketAddress({ address: host, family: "ipv6" }).address
    : listeningHost(host);
  const isDiverted = (socket: Socket): boolean =>
    remoteHost({ remoteAddress: socket.localAddress }) === divertedHost;

  const emit = wider.emit.bind(wider);
  wider.emit = (event: string, ...args: unknown[]): boolean => {
    if (event === "connection" && isDiverted(args[0] as Socket)) return server.emit(event, ...args);
    return emit(event, ...args);
  };
}
