/**
 * The client port of a fake member, with a gRPC client that is connected to it. Both are closed
 * when the test ends.
 */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { NodeClock } from "../../../base/platform/node/clock.ts";
import { openClientPort } from "../client-port.ts";
import { PrometheusMetrics } from "../metrics.ts";
import { FakeMember } from "./fake-member.ts";

export interface ApiFixture {
  readonly member: FakeMember;
  readonly client: grpc.Client;
  /** URL of the port, without a path. */
  readonly url: string;
  /** Runs before the port is closed, for example to end a stream. */
  readonly beforeClose: (cleanUp: () => Promise<unknown>) => void;
}

export async function apiFixture(t: TestContext, member = new FakeMember()): Promise<ApiFixture> {
  const metrics = new PrometheusMetrics({ includesProcess: false });
  const port = await openClientPort(
    { kind: "tcp", host: "127.0.0.1", port: 0 },
    {
      clock: new NodeClock(),
      member,
      metrics,
      exposition: (version) => metrics.exposition(version),
      observer: metrics,
    },
  );
  assert.ok(port.address.kind === "tcp");
  const address = `127.0.0.1:${port.address.port}`;
  const client = new grpc.Client(address, grpc.credentials.createInsecure());
  const cleanUps: (() => Promise<unknown>)[] = [];
  t.after(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
    client.close();
    await port.stop(5000);
  });
  return {
    member,
    client,
    url: `http://${address}`,
    beforeClose: (cleanUp) => void cleanUps.push(cleanUp),
  };
}

/** Codec of a client that sends and receives encoded messages. */
export const same = (message: Buffer): Buffer => message;

export function metadataOf(fields: Readonly<Record<string, string>>): grpc.Metadata {
  const metadata = new grpc.Metadata();
  for (const [name, value] of Object.entries(fields)) metadata.set(name, value);
  return metadata;
}
