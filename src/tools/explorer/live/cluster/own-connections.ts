/**
 * A Walnut member can report the load that each client connection causes. This file recognises the
 * connections of `walnut open` in such a report, so that its web page does not list them among the
 * heaviest clients.
 */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { remoteText } from "../../../../base/addresses/addresses.ts";
import { monotonicNow } from "../../../../base/platform/node/real-time.ts";

/** Node announces each outgoing socket on this channel, whichever client or probe has opened it. */
const SOCKET_CHANNEL = "net.client.socket";

/**
 * The address of a closed connection is remembered for this time. A member's report still has the
 * connection for some seconds. Later, another program may get the same port.
 */
const CLOSED_ADDRESS_MS = 10_000;

/** Create it before the first connection, and close it after use. */
export class OwnConnections {
  /** The monotonic time at which each address is forgotten. It is Infinity for an open connection. */
  readonly #expiryByAddress = new Map<string, number>();

  constructor() {
    subscribe(SOCKET_CHANNEL, this.#onSocket);
  }

  /** @param address the host and the port of a client, as a member reports them */
  has(address: string): boolean {
    return (this.#expiryByAddress.get(address) ?? 0) > monotonicNow();
  }

  close(): void {
    unsubscribe(SOCKET_CHANNEL, this.#onSocket);
  }

  readonly #onSocket = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket };
    socket.once("connect", () => this.#add(socket));
  };

  #add(socket: Socket): void {
    // All clients of a unix socket have the same address, so it would not identify this process.
    if (socket.localPort === undefined) return;
    this.#dropExpiredAddresses();

    // The local end of the socket is what the member sees as the remote end.
    const address = remoteText({
      remoteAddress: socket.localAddress,
      remotePort: socket.localPort,
    });
    this.#expiryByAddress.set(address, Infinity);
    socket.once("close", () => {
      this.#expiryByAddress.set(address, monotonicNow() + CLOSED_ADDRESS_MS);
    });
  }

  #dropExpiredAddresses(): void {
    for (const address of this.#expiryByAddress.keys()) {
      if (!this.has(address)) this.#expiryByAddress.delete(address);
    }
  }
}
