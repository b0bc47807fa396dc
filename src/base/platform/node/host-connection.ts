/**
 * Connects to a host that may have several addresses, some of which may be unreachable.
 *
 * Addresses are tried in the system's order with alternating families. The next one is tried when
 * the last attempt has failed or has taken 300 ms (as in Go's dialer). Earlier attempts continue,
 * so that a slow address has the caller's whole timeout. The first connection is used and the
 * others are closed.
 */
import { connect, isIP, isIPv6, type Socket } from "node:net";
import type { Clock, Timer } from "../clock.ts";
import { resolveHost } from "./dns/names.ts";

export interface HostConnectionDependencies {
  readonly clock: Clock;
  /** Starts a connection to one address. */
  readonly open?: (address: string, port: number) => Socket;
  /** Returns all addresses of a name, the preferred one first. */
  readonly resolve?: (host: string) => Promise<readonly string[]>;
}

/** How long an attempt runs alone before the next address is tried, too. */
const NEXT_ADDRESS_MS = 300;

/**
 * Resolves with a connected socket. After an abort, no socket is left open.
 *
 * @throws the error of the attempt that failed first if all attempts fail, the resolver's error, or
 *   the signal's reason
 */
export async function connectToHost(
  { host, port }: { readonly host: string; readonly port: number },
  signal: AbortSignal,
  { clock, open = openSocket, resolve = resolveHost }: HostConnectionDependencies,
): Promise<Socket> {
  let addresses = [host];
  if (isIP(host) === 0) {
    // Name resolution may take long and cannot be canceled, so an abort only ends the wait for it.
    addresses = alternateFamilies(await Promise.race([resolve(host), rejectOnAbort(signal)]));
  }
  signal.throwIfAborted();
  if (addresses.length === 0) throw new Error("no address to connect to");

  // As in Go, the unspecified IPv6 address means this machine in both families.
  if (host === "::") addresses.push("0.0.0.0");
  return new ConnectionRace(addresses, (address) => open(address, port), signal, clock).run();
}

/** The attempts to connect to the addresses of one host, of which the first to succeed wins. */
class ConnectionRace {
  readonly #untriedAddresses: string[];
  readonly #open: (address: string) => Socket;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;

  readonly #result = Promise.withResolvers<Socket>();
  /** The sockets that are still connecting. */
  readonly #attempts = new Set<Socket>();
  #firstError: Error | undefined;
  /** The timer that starts the next attempt. */
  #timer: Timer | undefined;

  constructor(
    addresses: readonly string[],
    open: (address: string) => Socket,
    signal: AbortSignal,
    clock: Clock,
  ) {
    this.#untriedAddresses = [...addresses];
    this.#open = open;
    this.#signal = signal;
    this.#clock = clock;
  }

  run(): Promise<Socket> {
    this.#signal.addEventListener("abort", this.#onAbort);
    try {
      this.#tryNextAddress();
    } catch (error) {
      // Opening a socket throws at once for an invalid port.
      this.#result.reject(error);
    }
    return this.#result.promise;
  }

  #tryNextAddress(): void {
    this.#timer?.cancel();
    const address = this.#untriedAddresses.shift();
    if (address === undefined) return;

    const socket = this.#open(address);
    this.#attempts.add(socket);
    const onError = (error: Error): void => this.#onAttemptFailed(socket, error);
    socket.on("error", onError);
    socket.once("connect", () => {
      socket.off("error", onError);
      this.#finish(socket);
      this.#result.resolve(socket);
    });

    if (this.#untriedAddresses.length > 0) {
      this.#timer = this.#clock.after(NEXT_ADDRESS_MS, () => this.#tryNextAddress());
    }
  }

  #onAttemptFailed(socket: Socket, error: Error): void {
    this.#attempts.delete(socket);
    this.#firstError ??= error;
    if (this.#untriedAddresses.length > 0) {
      this.#tryNextAddress();
    } else if (this.#attempts.size === 0) {
      this.#finish();
      this.#result.reject(this.#firstError);
    }
  }

  readonly #onAbort = (): void => {
    this.#finish();
    this.#result.reject(this.#signal.reason);
  };

  /** Starts no further attempt, and closes all sockets except the winner. */
  #finish(winner?: Socket): void {
    this.#timer?.cancel();
    this.#untriedAddresses.length = 0;
    this.#signal.removeEventListener("abort", this.#onAbort);
    for (const socket of this.#attempts) {
      if (socket !== winner) socket.destroy();
    }
  }
}

/** Returns a promise that rejects with the signal's reason when the signal is aborted. */
function rejectOnAbort(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
  });
}

/** Alternates the address families, starting with that of the first address. */
function alternateFamilies(addresses: readonly string[]): string[] {
  const startsWithIPv6 = isIPv6(addresses[0] ?? "");
  const first = addresses.filter((address) => isIPv6(address) === startsWithIPv6);
  const second = addresses.filter((address) => isIPv6(address) !== startsWithIPv6);
  return first
    .flatMap((address, i) => [address, ...second.slice(i, i + 1)])
    .concat(second.slice(first.length));
}

function openSocket(host: string, port: number): Socket {
  return connect({ host, port, noDelay: true });
}
