/** The interface to the network: byte streams between addresses. */
import { CodedError } from "../errors.js";

/** Where to listen or connect: a host and port (0 lets the system choose), or a unix socket. */
export type Address =
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  | { readonly kind: "unix"; readonly path: string };

/** A failed network operation, with a stable `code`. */
export class NetworkError extends CodedError<
  "NETWORK_REFUSED" | "NETWORK_IN_USE" | "NETWORK_UNREACHABLE" | "NETWORK_RESET" | "NETWORK_IO"
> {
  override readonly name = "NetworkError";
}

export interface Network {
  listen(address: Address, onConnection: (connection: Connection) => void): Promise<Listener>;
  connect(address: Address): Promise<Connection>;
  /** Resolves a host name to its first address. When this is missing, names are compared as text. */
  resolve?(host: string): Promise<string>;
}

/** A port that accepts connections. */
export interface Listener {
  /** The address in use, with the actual port. */
  readonly address: Address;
  close(): Promise<void>;
}

/** An open connection. Bytes are received through its callbacks. */
export interface Connection {
  readonly remote: string;
  /** The owner must set it synchronously when it receives the connection. */
  onData: (bytes: Uint8Array) => void;
  /** Called once, with the error if there was one. No other callback follows. */
  onClose: (error: NetworkError | undefined) => void;
  /** Called when writing may continue after `write` returned false. */
  onDrain: () => void;
  /** Queues bytes. When it returns false, wait for `onDrain` before writing more. */
  write(bytes: Uint8Array): boolean;
  pauseReading(): void;
  resumeReading(): void;
  /** Closes the sending side after the queued bytes. */
  end(): void;
  /** Closes the connection immediately. */
  destroy(): void;
}
