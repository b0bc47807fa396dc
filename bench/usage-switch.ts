/**
 * Loaded into a server's process by `usage.ts`. Switches the accounts of all connections on and off in pairs of turns, and writes what was
 * answered in each to the file `WALNUT_TURNS` when the server is stopped.
 */
import { writeFileSync } from "node:fs";
import { SeededRandom } from "../src/base/testing/seeded-random.js";
import { GrpcConnection } from "../src/net/grpc/connection.js";
import type { ConnectionMeters } from "../src/net/grpc/handler.js";
import { CallMetrics } from "../src/server/api/metrics/call-metrics.js";

export interface Turn {
  /** Milliseconds since 1970. */
  readonly began: number;
  readonly tookMs: number;
  readonly calls: number;
  readonly hasAccounts: boolean;
}

const TURN_MS = 100;

const meters = new Map<GrpcConnection, ConnectionMeters | undefined>();
const turns: Turn[] = [];
// In a fixed order, the member's own timers could always fall into turns of one kind.
const random = new SeededRandom(1);
let hasAccounts = true;
let calls = 0;
let began = now();

function now(): number {
  return performance.timeOrigin + performance.now();
}

function endTurn(): void {
  const ended = now();
  turns.push({ began, tookMs: ended - began, calls, hasAccounts });
  began = ended;
  calls = 0;
  hasAccounts = turns.length % 2 === 0 ? random.oneIn(2) : !hasAccounts;
  for (const [connection, own] of meters) Object.assign(connection, { meters: hasAccounts ? own : undefined });
}

/* oxlint-disable typescript/unbound-method -- each is called with its object */
const { flush } = GrpcConnection.prototype;
const { ended } = CallMetrics.prototype;

// A connection calls it when it is created.
GrpcConnection.prototype.flush = function (this: GrpcConnection) {
  if (meters.size === 0) {
    setInterval(endTurn, TURN_MS).unref();
    process.prependOnceListener("SIGTERM", () => writeFileSync(process.env["WALNUT_TURNS"]!, JSON.stringify(turns)));
  }
  if (!meters.has(this)) meters.set(this, this.meters);
  flush.call(this);
};

CallMetrics.prototype.ended = function (this: CallMetrics, path, kind, status, tookMs) {
  calls++;
  ended.call(this, path, kind, status, tookMs);
};
