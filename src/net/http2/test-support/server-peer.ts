/**
 * The server side of a connection for tests of the client: sends frames, parses the client's
 * output, records events.
 */
import assert from "node:assert/strict";
import { Http2ClientConnection } from "../client-connection.ts";
import type { EarlyEnd, Goaway, Http2ClientListener } from "../client-listener.ts";
import { type FieldBlock, OutgoingFields } from "../fields.ts";
import { PREFACE } from "../frames.ts";
import { HTTP2_CLIENT_LIMITS, type Http2ClientLimits } from "../limits.ts";
import type { Http2Stream } from "../stream.ts";
import {
  type ReceivedFrame,
  FrameReader,
  ascii,
  codeName,
  joined,
  REQUEST,
  settings,
  settingsAck,
} from "./peer.ts";

/** Headers of a request, as a client sends them. */
export const REQUEST_HEAD = OutgoingFields.constant(...REQUEST);

const NONE = new Uint8Array(0);

export class ServerPeer implements Http2ClientListener<string> {
  readonly events: string[] = [];
  readonly connection: Http2ClientConnection<string>;
  readonly #reader = new FrameReader();
  #hasPreface = false;

  constructor(limits: Partial<Http2ClientLimits> = {}) {
    this.connection = new Http2ClientConnection({ ...HTTP2_CLIENT_LIMITS, ...limits }, this);
  }

  /** After the exchange of SETTINGS. */
  static greeted(limits: Partial<Http2ClientLimits> = {}): ServerPeer {
    const peer = new ServerPeer(limits);
    peer.send(settings(), settingsAck);
    peer.output();
    peer.events.length = 0;
    return peer;
  }

  /** Sends a request with a message, as the next stream. */
  request(message = "hi"): Http2Stream<string> {
    return this.connection.request("", REQUEST_HEAD, NONE, ascii(message));
  }

  send(...parts: readonly Uint8Array[]): this {
    this.connection.receive(joined(...parts));
    return this;
  }

  /** The client's frames since the last call. */
  output(): ReceivedFrame[] {
    this.connection.pump();
    const bytes = this.connection.takeOutput().slice();
    if (this.#hasPreface || bytes.length === 0) return this.#reader.read(bytes);
    this.#hasPreface = true;
    assert.deepEqual(bytes.subarray(0, PREFACE.length), PREFACE);
    return this.#reader.read(bytes.subarray(PREFACE.length));
  }

  /** Name of the error code that ended the connection. */
  get fault(): string | undefined {
    return this.connection.fault === undefined ? undefined : codeName(this.connection.fault.code);
  }

  onSettings(): void {
    this.events.push("settings");
  }
  onResponseHeaders(stream: Http2Stream<string>, fields: FieldBlock, ended: boolean): void {
    this.events.push(`response ${stream.id} ${fields.get(":status")}${ended ? " ended" : ""}`);
  }
  onData(
    stream: Http2Stream<string>,
    bytes: Uint8Array,
    start: number,
    end: number,
    ended: boolean,
  ): void {
    const text = Buffer.from(bytes.subarray(start, end)).toString("latin1");
    this.events.push(`data ${stream.id} ${text}${ended ? " ended" : ""}`);
  }
  onTrailers(stream: Http2Stream<string>, fields: FieldBlock): void {
    this.events.push(`trailers ${stream.id} ${fields.names.join(",")}`);
  }
  onEarlyEnd(stream: Http2Stream<string>, end: EarlyEnd): void {
    this.events.push(
      `${end.kind} ${stream.id}${end.kind === "reset" ? ` ${codeName(end.code)}` : ""}`,
    );
  }
  onDrain(stream: Http2Stream<string>): void {
    this.events.push(`drain ${stream.id}`);
  }
  onPong(): void {
    this.events.push("pong");
  }
  onGoaway({ code, text }: Goaway): void {
    this.events.push(`goaway ${codeName(code)} ${text}`);
  }
}
