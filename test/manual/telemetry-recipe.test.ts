/**
 * The recipe for OpenTelemetry in docs/reference/client.md makes a span for each call of both
 * clients, below the caller's span.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { run } from "../support/tools.ts";

const PROGRAM = `
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { Etcd3 } from "../dist/package/etcd3.cjs";
import { startEtcd } from "../dist/package/testing.cjs";

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
const server = await startEtcd();
const adapter = new Etcd3({ hosts: server.url });
const parent = await trace.getTracer("shop").startActiveSpan("checkout", async (span) => {
  await server.client.put("secret-key", "secret-value");
  await adapter.get("secret-key");
  await server.client.get("secret-key", { revision: 99 }).catch(() => undefined);
  return span.spanContext().spanId;
});
const below = exporter.getFinishedSpans().filter((span) => span.parentSpanContext?.spanId === parent);
console.log(JSON.stringify(below.map(({ name, status, attributes }) => ({ name, status: status.code, attributes }))));
adapter.close();
await server.stop();
`;

test("the recipe for OpenTelemetry records each call below the active span, without keys or values", async () => {
  const page = readFileSync(join(PROJECT, "docs/reference/client.md"), "utf8");
  const [, recipe] = /^```mjs\n([^]*?)^```/m.exec(page)!;
  const { code, stdout, stderr } = await run(
    process.execPath,
    ["--input-type=module", "--eval", recipe + PROGRAM],
    {
      cwd: join(PROJECT, "toolchain"), // where the API has the version that the SDK needs
    },
  );
  assert.deepEqual([stderr, code], ["", 0]);
  const spans = JSON.parse(stdout) as {
    name: string;
    status: number;
    attributes: Record<string, unknown>;
  }[];
  assert.deepEqual(
    spans.map(({ name, status }) => `${name} ${status}`),
    ["etcdserverpb.KV/Put 0", "etcdserverpb.KV/Range 0", "etcdserverpb.KV/Range 2"],
  );
  assert.match(String(spans[0]!.attributes["url.full"]), /^http:\/\/127\.0\.0\.1:\d+/);
  assert.doesNotMatch(stdout, /secret/);
});
