/** A raw HTTP/2 client over a real socket: sends any frames and records the answers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { HANG_MS } from "../../../base/test-support/until.ts";
import { Flag, FrameType, PREFACE } from "../../http2/frames.ts";
import {
  type ReceivedFrame,
  FrameReader,
  frame,
  settings,
  settingsAck,
} from "../../http2/test-support/peer.ts";

export class RawClient {
  readonly #socket: net.Socket;
  readonly #reader = new FrameReader();
  readonly answers: ReceivedFrame[] = [];
  acknowledgesShutdown = true;
  #closed = false;
  #waiting: (() => void)[] = [];

  private constructor(socket: net.Socket) {
    this.#socket = socket;
    socket.on("error", () => undefined);
    socket.on("data", (chunk: Uint8Array) => {
      for (const answer of this.#reader.read(chunk)) {
        this.answers.push(answer);
        // Answer the ping of a GOAWAY, so that a stopping server need not wait. The test answers
        // the others.
        if (
          this.acknowledgesShutdown &&
          answer.kind === "ping" &&
          !answer.ack &&
          answer.payload[7] === 2
        ) {
          this.send(frame(FrameType.ping, Flag.ack, 0, answer.payload));
        }
      }
      this.#wake();
    });
    socket.on("close", () => {
      this.#closed = true;
      this.#wake();
    });
  }

  /** @param greet whether to send the preface and SETTINGS */
  static async connect(
    t: { after(run: () => void): void },
    port: number,
    greet = true,
  ): Promise<RawClient> {
    const socket = net.connect(port, "127.0.0.1");
    t.after(() => void socket.destroy());
    await once(socket, "connect");
    const client = new RawClient(socket);
    if (greet) {
      client.send(PREFACE, settings(), settingsAck);
      await client.until(() => client.answers.some(({ kind }) => kind === "settingsAck"));
    }
    return client;
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  get closed(): boolean {
    return this.#closed;
  }

  send(...parts: readonly Uint8Array[]): this {
    if (!this.#closed) this.#socket.write(Buffer.concat(parts));
    return this;
  }

  /** Stops reading. */
  pause(): void {
    this.#socket.pause();
  }
  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Waits for a condition, checked after each input. */
  async until(holds: () => boolean): Promise<void> {
    let late = false;
    const timer = setTimeout(() => {
      late = true;
      this.#wake();
    }, HANG_MS);
    while (!holds()) {
      const seen = (): string => JSON.stringify(this.answers.map(({ kind }) => kind));
      assert.equal(late, false, `no answer in time; received: ${seen()}`);
      assert.equal(this.#closed, false, `the connection ended; received: ${seen()}`);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    clearTimeout(timer);
  }

  /** Waits for the end of the connection. Returns the GOAWAY before it, if there was one. */
  async end(): Promise<Extract<ReceivedFrame, { kind: "goaway" }> | undefined> {
    while (!this.#closed) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return this.answers.find((answer) => answer.kind === "goaway");
  }

  /** Waits for the status of a call. */
  async status(streamId: number): Promise<string> {
    const find = (): string | undefined =>
      this.answers
        .map((answer) =>
          answer.kind === "headers" && answer.streamId === streamId
            ? answer.fields["grpc-status"]
            : undefined,
        )
        .find((status) => status !== undefined);
    await this.until(() => find() !== undefined);
    return find()!;
  }

  /** The same with the status text. */
  async outcome(streamId: number): Promise<[status: string, text: string | undefined]> {
    const status = await this.status(streamId);
    const text = this.answers
      .map((answer) =>
        answer.kind === "headers" && answer.streamId === streamId ? answer.fields : {},
      )
      .find((fields) => fields["grpc-status"] !== undefined)?.["grpc-message"];
    return [status, text];
  }
}
