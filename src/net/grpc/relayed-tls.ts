/**
 * A TLS server for Bun 1.3, whose own cannot take over a connection that another server has accepted.
 *
 * Each connection is relayed to a TLS server that listens on loopback. Its secured socket then gets the addresses of the
 * real client, because certificates are checked against them.
 *
 * Invariant: a connection to the loopback port that the relay has not made is closed, and never reported.
 */
import { once } from "node:events";
import net from "node:net";
import tls from "node:tls";
import type { Clock } from "../../base/platform/index.js";
import { IS_BUN } from "../../base/platform/node/runtime.js";

const LOOPBACK = "127.0.0.1";
const ADDRESS_FIELDS = ["remoteAddress", "remotePort", "remoteFamily", "localAddress", "localPort"] as const;

/** A client whose handshake is under way. */
interface Handshake {
  readonly client: net.Socket;
  readonly stopTimeout: () => void;
}

/** Whether this runtime needs the relay. A TLS server that can take over a connection listens for the event that brings it. */
export function needsRelay(): boolean {
  return IS_BUN && tls.createServer().listenerCount("connection") === 0;
}

export class RelayedTls {
  /** It never listens. As in Node, it takes the event `connection`, and emits `secureConnection` and `tlsClientError`. */
  readonly server = tls.createServer();
  readonly #options: () => tls.TlsOptions;
  readonly #clock: Clock;
  /** Started by the first connection after a change of the certificates. */
  #listener: Promise<tls.Server> | undefined;
  /** By the port from which the relay has connected. */
  readonly #handshakes = new Map<number, Handshake>();

  /** @param options those of the present certificates */
  constructor(options: () => tls.TlsOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    // Bun ignores new certificates once a server listens, so they get another listener.
    this.server.setSecureContext = () => this.close();
    this.server.on("connection", (client: net.Socket) => {
      // As after any failed handshake, the client sees its connection end, and tries again.
      this.#relay(client).catch(() => client.destroy());
    });
  }

  /** Stops the listener. Established connections go on. */
  close(): void {
    const listener = this.#listener;
    this.#listener = undefined;
    // A listener that has failed to start needs no closing.
    void listener?.then((server) => server.close()).catch(() => undefined);
  }

  async #listen(): Promise<tls.Server> {
    // The port verifies each client's certificate, by Go's rules.
    const server = tls.createServer({ ...this.#options(), rejectUnauthorized: false });
    server.on("secureConnection", (socket) => this.#onHandshake(socket, undefined));
    server.on("tlsClientError", (error, socket) => this.#onHandshake(socket, error));
    try {
      await once(server.listen(0, LOOPBACK).unref(), "listening");
    } catch (error) {
      this.#listener = undefined; // the next connection tries again
      throw error;
    }
    return server;
  }

  async #relay(client: net.Socket): Promise<void> {
    this.#listener ??= this.#listen();
    const { port } = (await this.#listener).address() as net.AddressInfo;
    const relay = net.connect({ host: LOOPBACK, port, noDelay: true });
    relay.on("error", () => client.destroy());
    await once(relay, "connect");
    if (client.destroyed) {
      relay.destroy();
      return;
    }
    const from = relay.localPort!;
    const timeout = this.#clock.after(this.#options().handshakeTimeout!, () => client.destroy());
    const handshake = { client, stopTimeout: () => timeout.cancel() };
    this.#handshakes.set(from, handshake);
    client.on("close", () => {
      timeout.cancel();
      if (this.#handshakes.get(from) === handshake) this.#handshakes.delete(from);
      relay.destroy();
    });
    relay.on("close", () => client.destroySoon());
    client.pipe(relay).pipe(client);
  }

  #onHandshake(socket: tls.TLSSocket, error: Error | undefined): void {
    const from = socket.remotePort;
    const handshake = socket.remoteAddress === LOOPBACK && from !== undefined ? this.#handshakes.get(from) : undefined;
    if (handshake === undefined) {
      socket.destroy();
      return;
    }
    this.#handshakes.delete(from!);
    handshake.stopTimeout();
    const { client } = handshake;
    for (const field of ADDRESS_FIELDS) Object.defineProperty(socket, field, { value: client[field] });
    // Node's name for the socket below.
    Object.defineProperty(socket, "_parent", { value: client });
    if (error === undefined) this.server.emit("secureConnection", socket);
    else this.server.emit("tlsClientError", error, socket);
  }
}
