/** The timeouts of an HTTP/1.1 connection, in milliseconds. */

export interface HttpLimits {
  /** The interval at which the server checks the other timeouts of all its connections. */
  readonly sweepMs: number;
  /** How long a connection may be idle before its first request, or between two requests. */
  readonly idleMs: number;
  /** How long a client may take from the first to the last byte of a request's head. */
  readonly headMs: number;
  /** How long a client may send nothing while the server waits for more of a request's body. */
  readonly requestStallMs: number;
  /** How long a write of a response may wait for a client that does not read. */
  readonly answerStallMs: number;
  /**
   * How long the socket stays open after the last response, so that the client can read it. The
   * client's input is discarded meanwhile.
   */
  readonly lingerMs: number;
}

/** The defaults, which suit a client port. As in etcd, idle connections are never closed. */
export const HTTP_LIMITS: HttpLimits = {
  sweepMs: 1_000,
  idleMs: Infinity,
  headMs: 60_000,
  requestStallMs: 60_000,
  answerStallMs: 120_000,
  lingerMs: 1_000,
};
