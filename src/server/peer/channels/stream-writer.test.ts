/** How a stream divides its messages among the iterations of the event loop. */
import assert from "node:assert/strict";
import test from "node:test";
import { concatBytes } from "../../../base/binary/bytes.ts";
import { NodeClock } from "../../../base/platform/node/clock.ts";
import { makeMessage, type Message, MessageType } from "../../../base/proto/raft.ts";
import type { ResponseStream } from "../../../net/http/response-stream.ts";
import { MessageDecoder } from "../wire/message-stream.ts";
import type { PeerStatus } from "../peer-status.ts";
import { StreamWriter, STREAM_PART_BYTES } from "./stream-writer.ts";
import { peerTimeouts } from "../timeouts.ts";
import type { TransportContext } from "../transport-context.ts";

const clock = new NodeClock();
const ignore = (): void => undefined;

/** With an entry that is not committed yet. */
const append = (bytes: number, fill: number): Message => {
  const entries = [{ type: 0, term: 0, index: 1, data: new Uint8Array(bytes).fill(fill) } as const];
  return makeMessage({ type: MessageType.append, from: 1n, to: 2n, entries });
};

/** Like a socket, it reads the bytes of a part only when it reports them as sent. */
class Connection {
  readonly parts: Uint8Array[] = [];
  hasSpace = true;
  drain = ignore;

  constructor(writer: StreamWriter) {
    const stream: Pick<ResponseStream, "listen" | "write" | "destroy"> = {
      listen: ({ onDrain }) => {
        this.drain = onDrain;
      },
      write: (part, onSent) => {
        const at = this.parts.push(part) - 1;
        queueMicrotask(() => {
          this.parts[at] = part.slice();
          onSent();
        });
        return this.hasSpace;
      },
      destroy: ignore,
    };
    writer.attach(stream as ResponseStream);
  }

  get messages(): Message[] {
    const messages: Message[] = [];
    new MessageDecoder(Infinity).push(concatBytes(this.parts), (message) => messages.push(message));
    return messages;
  }
}

function setUp(...messages: Message[]): {
  writer: StreamWriter;
  connection: Connection;
  unreachable: bigint[];
} {
  const unreachable: bigint[] = [];
  const context = {
    clock,
    timeouts: peerTimeouts(),
    log: { info: ignore },
    metrics: { count: ignore },
    notify: { unreachable: (id: bigint) => unreachable.push(id) },
  } as unknown as TransportContext;
  const writer = new StreamWriter(context, 2n, "message", { activate: ignore } as PeerStatus);
  const connection = new Connection(writer);
  for (const message of messages) writer.add(message);
  return { writer, connection, unreachable };
}

async function iterations(count: number): Promise<void> {
  for (let iteration = 0; iteration < count; iteration++) await clock.yield();
}

test("a large uncommitted entry leaves in parts, one in each iteration, however often the stream is flushed", async () => {
  const message = append(3.5 * STREAM_PART_BYTES, 1);
  const { writer, connection } = setUp(message);
  for (let iteration = 1; iteration <= 4; iteration++) {
    writer.flush();
    writer.flush();
    assert.equal(connection.parts.length, iteration);
    await iterations(1);
  }
  assert.ok(connection.parts.every(({ length }) => length <= STREAM_PART_BYTES));
  assert.deepEqual(connection.messages, [message]);
});

test("small messages never wait for another iteration", () => {
  const { writer, connection } = setUp();
  for (let count = 1; count <= 3; count++) {
    writer.add(append(1_000, count));
    writer.flush();
    assert.equal(connection.parts.length, count);
  }
});

test("committed entries and forwarded proposals never wait for another iteration", () => {
  const large = append(3.5 * STREAM_PART_BYTES, 1);
  const messages = [
    { ...large, commit: 1 },
    { ...large, type: MessageType.propose },
  ];
  const { writer, connection } = setUp(...messages);
  writer.flush();
  assert.deepEqual(connection.messages, messages);
});

test("neither later messages nor link heartbeats get between the parts of a message", async () => {
  const messages = [2.5, 0.01, 1, 0.6, 0.6, 3].map((parts, at) =>
    append(Math.floor(parts * STREAM_PART_BYTES), at),
  );
  const { writer, connection } = setUp();
  for (const message of messages) {
    writer.add(message);
    writer.flush();
    await writer.tick();
    await iterations(1);
  }
  await iterations(10);
  assert.deepEqual(
    connection.messages.filter(({ type }) => type === MessageType.append),
    messages,
  );
});

test("the rest of a message waits while the connection is full", async () => {
  const message = append(1.5 * STREAM_PART_BYTES, 1);
  const { writer, connection } = setUp(message);
  connection.hasSpace = false;
  writer.flush();
  await iterations(3);
  assert.equal(connection.parts.length, 1);
  connection.drain();
  assert.deepEqual(connection.messages, [message]);
});

test("a new stream does not get the rest of a message, and raft is told of the loss", async () => {
  const { writer, unreachable } = setUp(append(2.5 * STREAM_PART_BYTES, 1));
  writer.flush();
  await Promise.resolve(); // the first part is sent
  const next = new Connection(writer);
  assert.deepEqual(unreachable, [2n]);
  const message = append(10, 2);
  writer.add(message);
  writer.flush();
  await iterations(3);
  assert.deepEqual(next.messages, [message]);
});

test("forwarded writes are queued beyond the size limit until the oldest has timed out", (t) => {
  let now = 0;
  t.mock.method(clock, "now", () => now);
  const { writer } = setUp();
  const proposal = { ...append(1_000_000, 1), type: MessageType.propose };
  for (let count = 0; count < 200; count++) assert.ok(writer.add(proposal));
  now += peerTimeouts().consensusMs + 1;
  assert.equal(writer.add(proposal), false);
});
