/** A call of the gRPC client, as its `Channel` sees it while the call waits for a stream. */
import type { Connection } from "./connection.ts";
import type { RequestHeaders } from "./request-headers.ts";

export interface QueuedCall {
  /** Whether the call has already ended, for example because its deadline has passed. */
  readonly hasEnded: boolean;
  /** Opens the call's stream. The channel calls it only while the connection can open a stream. */
  start(connection: Connection, headers: RequestHeaders): void;
  /** Ends the call with an error. */
  abort(error: Error): void;
}
