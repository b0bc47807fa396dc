/**
 * Limits the memory that one connection of the gRPC server uses for requests that are incomplete,
 * or that wait to be run. A request counts in two ways:
 *
 * - Held bytes are what a client has sent within the ordinary window of its stream. The server
 *   cannot prevent that, so a call that would exceed `requestBytesMax` is rejected.
 * - A grant is memory that is set aside for the rest of a large message. The client can send that
 *   rest only after the server has enlarged the window, so a call that would exceed
 *   `gatheredBytesMax` simply waits. Each message is granted as a whole, in the order of arrival.
 */
import { Fifo } from "../../../base/collections/fifo.ts";
import { SMALL_REQUEST_BYTES } from "../../../base/platform/work-memory.ts";
import type { CallConnection, CallRequestMemory } from "../calls/call-connection.ts";
import type { ServerCall } from "../calls/call.ts";
import type { ConnectionSettings } from "./connection-settings.ts";

type LoggingConnection = Pick<CallConnection<ServerCall>, "logLimit">;

interface GrantRequest {
  readonly call: ServerCall;
  readonly bytes: number;
}

export class RequestMemory implements CallRequestMemory<ServerCall> {
  readonly #settings: ConnectionSettings;
  readonly #connection: LoggingConnection;
  /** The total of `heldBytes` over all calls. */
  #heldBytes = 0;
  /** The total of `grantedBytes` over all calls. */
  #grantedBytes = 0;
  readonly #grantRequests = new Fifo<GrantRequest>();

  constructor(settings: ConnectionSettings, connection: LoggingConnection) {
    this.#settings = settings;
    this.#connection = connection;
  }

  setHeldBytes(call: ServerCall, bytes: number): void {
    const addedBytes = bytes - call.heldBytes;
    const { limits, memory } = this.#settings;
    if (addedBytes > 0 && this.#heldBytes + addedBytes > limits.requestBytesMax) {
      this.#connection.logLimit("requests", { "limit-bytes": limits.requestBytesMax });
      call.rejectForMemory();
      return;
    }

    // Under a memory limit, the held bytes of all connections have a common limit, too.
    if (memory !== undefined) {
      const isLargeAndGrowing = addedBytes > 0 && bytes > SMALL_REQUEST_BYTES;
      if (isLargeAndGrowing && !memory.mayWait(this.#heldBytes)) {
        this.#connection.logLimit("waiting", { "limit-bytes": memory.waitingBytesMax });
        call.rejectForMemory();
        return;
      }
      memory.waitingBytes += addedBytes;
    }

    this.#heldBytes += addedBytes;
    call.heldBytes = bytes;
  }

  requestGrant(call: ServerCall, bytes: number): void {
    this.#grantRequests.push({ call, bytes });
    this.#giveGrants();
  }

  releaseGrant(call: ServerCall): void {
    if (call.grantedBytes === 0) return;
    this.#grantedBytes -= call.grantedBytes;
    call.grantedBytes = 0;
    this.#giveGrants();
  }

  /** Forgets the calls that wait for a grant, at the end of the connection. */
  clear(): void {
    this.#grantRequests.clear();
  }

  /** Serves the grant requests in order, until a request does not fit. */
  #giveGrants(): void {
    while (this.#grantRequests.size > 0) {
      const { call, bytes } = this.#grantRequests.first!;
      const isStillWanted = call.isRunning && !call.isStreamClosed;
      if (isStillWanted && !this.#canGrant(bytes)) return;
      this.#grantRequests.shift();
      if (!isStillWanted) continue;

      this.#grantedBytes += bytes;
      call.grantedBytes = bytes;
      call.onGrant();
    }
  }

  /** A message that is larger than the limit is granted when no other message has a grant. */
  #canGrant(bytes: number): boolean {
    if (this.#grantedBytes === 0) return true;
    return this.#grantedBytes + bytes <= this.#settings.limits.gatheredBytesMax;
  }
}
