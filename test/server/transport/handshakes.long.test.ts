/** The pace of TLS handshakes on a port. */
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { Duplex } from "node:stream";
import test, { type TestContext } from "node:test";
import tls from "node:tls";
import { until } from "../../../src/base/test-support/until.ts";
import { CROWD_MIN, STEPS_PER_ITERATION } from "../../../src/net/grpc/accept/handshake-pacer.ts";
import { plainAnswer } from "../../../src/net/grpc/exports.ts";
import { grpcFixture } from "../../../src/net/grpc/test-support/fixture.ts";
import { makeCertificate } from "../../../src/net/tls/certificates.ts";

const REQUEST = "GET /hello HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
const secureContext = tls.createSecureContext();

/** A client whose messages are held back, so that those of many clients arrive at the same moment. */
class HeldClient {
  readonly socket: net.Socket;
  readonly secure: tls.TLSSocket;
  readonly #held: Buffer[] = [];
  #isFree = false;

  constructor(port: number) {
    this.socket = net.connect(port, "127.0.0.1");
    const wire = new Duplex({
      read: () => undefined,
      write: (chunk: Buffer, _encoding, done) => {
        if (this.#isFree) this.socket.write(chunk);
        else this.#held.push(chunk);
        done();
      },
    });
    this.socket.on("data", (chunk) => wire.push(chunk)).on("end", () => wire.push(null));
    this.secure = tls.connect({ socket: wire, secureContext, rejectUnauthorized: false });
  }

  get hasMessage(): boolean {
    return !this.socket.connecting && this.#held.length > 0;
  }

  get message(): Buffer {
    return Buffer.concat(this.#held);
  }

  send(): void {
    this.socket.write(Buffer.concat(this.#held.splice(0)));
  }

  async get(): Promise<string> {
    this.#isFree = true;
    this.secure.write(REQUEST);
    return answerOn(this.secure);
  }
}

const answerOn = async (socket: net.Socket): Promise<string> =>
  Buffer.concat(await socket.toArray()).toString();

/**
 * A port with and without TLS, and the turn of the event loop in which each step of a handshake was
 * taken.
 */
async function pacedPort(t: TestContext) {
  const now = Date.now();
  const dates = { notBefore: now, notAfter: now + 3_600_000 };
  const { certificatePem: cert, keyPem: key } = makeCertificate({
    ...dates,
    uses: ["server"],
    curve: "P-256",
  });
  const steps: number[] = [];
  let turn = 0;
  let counter = setImmediate(function count() {
    turn++;
    counter = setImmediate(count);
  });
  const note = (): undefined => void steps.push(turn);
  const sockets: net.Socket[] = [];
  t.after(() => {
    clearImmediate(counter);
    for (const socket of sockets) socket.destroy();
  });
  const http = { "/hello": () => plainAnswer(200, "hello") };
  const hooks = { refresh: note, rejectionReason: note, allowPlaintext: true };
  const { port } = await grpcFixture(t, {}, { tls: { cert, key }, port: hooks, http });
  const plain = (): net.Socket => sockets[sockets.push(net.connect(port, "127.0.0.1")) - 1]!;
  const clients = async (count: number): Promise<HeldClient[]> => {
    const made = Array.from({ length: count }, () => new HeldClient(port));
    sockets.push(...made.map(({ socket }) => socket));
    await untilReady(made);
    // The earlier connections have been accepted.
    assert.match(await answerOn(plain().end(REQUEST)), /hello/);
    return made;
  };
  return { steps, plain, clients, turn: () => turn };
}

const untilReady = (clients: readonly HeldClient[]): Promise<boolean> =>
  until(() => clients.every(({ hasMessage }) => hasMessage));

test("both steps of a crowd's handshakes are spread over turns, and silent clients hold up nobody", async (t) => {
  const { steps, plain, clients } = await pacedPort(t);
  const silent = Array.from({ length: 100 }, plain);
  const [stalled, crowd] = [await clients(70), await clients(70)];
  for (const client of [...stalled, ...crowd]) client.send();
  await untilReady([...stalled, ...crowd]);
  for (const client of crowd) client.send();
  stalled.pop()!.socket.destroy();
  for (const answer of await Promise.all(crowd.map((client) => client.get()))) {
    assert.match(answer, /hello/);
  }
  assert.equal(steps.length, 3 * 70);
  assert.equal(
    Math.max(...steps.map((turn) => steps.filter((each) => each === turn).length)),
    STEPS_PER_ITERATION,
  );

  // The others were stopped and resumed meanwhile.
  for (const client of stalled) client.send();
  const late = [
    ...stalled.map((client) => client.get()),
    ...silent.map((socket) => answerOn(socket.end(REQUEST))),
  ];
  for (const answer of await Promise.all(late)) assert.match(answer, /hello/);
});

test("each step of a lone handshake is taken in the first turn after its message", async (t) => {
  const { steps, clients, turn } = await pacedPort(t);
  const [client] = await clients(1);
  for (const step of [0, 1]) {
    await untilReady([client!]);
    await new Promise(setImmediate);
    const sentIn = turn();
    client!.send();
    await until(() => steps.length > step);
    assert.equal(steps[step], sentIn);
  }
  assert.match(await client!.get(), /hello/);
});

test("in a crowd, the hellos of clients that have given up cost no step", async (t) => {
  const { steps, plain, clients } = await pacedPort(t);
  const [waiting] = await clients(1);
  const gone = Array.from({ length: 5 * CROWD_MIN }, () => plain().end(waiting!.message).resume());
  await Promise.all(gone.map((socket) => once(socket, "close")));
  assert.ok(steps.length < 2 * CROWD_MIN, `${steps.length} steps`);
  waiting!.send();
  assert.match(await waiting!.get(), /hello/);
});
