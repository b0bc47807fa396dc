/**
 * The state of one stream of a connection, and the two kinds of bodies that a stream can send
 * without holding them in memory as a whole.
 */
import type { OutgoingFields } from "./fields.ts";

/** Data that is generated while it is sent. */
export interface BodyInParts {
  /** The total size of the parts, in bytes. */
  readonly size: number;
  /**
   * Generates the parts. A part needs to be valid only until the next part is requested. If the
   * iterator throws, the stream is reset. The iterator's `return` is called when all parts are
   * sent, or when the stream has ended.
   */
  parts(): Iterable<Uint8Array>;
}

/** Data that need not be in memory until the client's window allows sending it. */
export interface BodyOnDemand {
  readonly size: number;
  /**
   * Returns some bytes from `offset` on. The offset never decreases. If no bytes are available yet,
   * it returns undefined, and the body must call the connection's `resume` when they are.
   */
  read(offset: number): Uint8Array | undefined;
  /** Called once, when the whole body is sent or the stream has ended. */
  release(): void;
}

/**
 * A request and its response on a connection. The connection's owner may set `user`, `group`,
 * `isUrgent` and `queueMarkBytes`. Only the connection changes the other fields.
 */
export class Http2Stream<User> {
  readonly id: number;
  /** The data that the connection's owner attaches to the stream. */
  user: User | undefined = undefined;
  /**
   * The queues of all streams with the same group are counted together, see `queuedOf`. The group
   * must be set before anything is sent.
   */
  group = "";

  /** Whether the other side has sent its last frame. */
  remoteEnded = false;
  /** Whether this side's last frame has been added to the output. */
  localEnded = false;
  /** Whether both directions have ended, the stream was reset, or the connection was closed. */
  closed = false;

  /** The bytes of data that the other side may still send. SETTINGS can make it negative. */
  receiveWindow: number;
  /** The bytes of data that this side may still send. SETTINGS can make it negative. */
  sendWindow: number;
  /** The bytes that must still arrive according to the content-length, or -1 if it is not checked. */
  contentLeft = -1;

  /** When the server received the request's headers, in whole seconds. */
  openedAt = 0;
  /**
   * Whether this side has sent content. If so, the client may reset the stream without being
   * suspected of a rapid reset attack.
   */
  hasAnswered = false;
  /** The bytes that are reserved in the server's `HeaderMemory` for the request's fields. */
  fieldBytes = 0;

  // The output queue is sent in this order: `queuedHead`, `queuedChunks`, `queuedParts`, and
  // `queuedTrailers`.

  /** The headers of the response, while they wait for space in the output. */
  queuedHead: OutgoingFields | undefined = undefined;
  queuedChunks: (Uint8Array | BodyOnDemand)[] | undefined = undefined;
  /** The remaining parts of a `BodyInParts`, which follow the last chunk. */
  queuedParts: Iterator<Uint8Array> | undefined = undefined;
  /** The offset of the next byte to send, in the first chunk. */
  queuedFrom = 0;
  /** The size of the unsent data in the chunks and the parts. */
  queuedBytes = 0;
  /** The share of `queuedBytes` that counts as memory: everything but `BodyOnDemand`. */
  heldBytes = 0;
  /**
   * The number of sweeps since the stream last sent queued data. A sweep is the server's periodic
   * check for timeouts.
   */
  idleSweeps = 0;
  /**
   * Whether the client has stopped reading. A sweep sets this if the stream's window is closed, and
   * nothing was sent since the previous sweep. Sending queued data clears it.
   */
  isUnread = false;
  queuedTrailers: OutgoingFields | undefined = undefined;
  /**
   * This stream's own high-water mark: `send` returns false when the queue reaches this size. The
   * connection's `streamQueueMarkBytes` applies instead if that is larger.
   */
  queueMarkBytes = 0;
  /**
   * Whether the sender has scheduled the stream to send queued data, either in its round robin or
   * in its priority list.
   */
  inRing = false;
  /** Whether the stream's queue is sent before the queues of ordinary streams. */
  isUrgent = false;
  /** Whether `onDrain` is due when the queue becomes empty. */
  awaitsDrain = false;

  constructor(id: number, receiveWindow: number, sendWindow: number) {
    this.id = id;
    this.receiveWindow = receiveWindow;
    this.sendWindow = sendWindow;
  }

  /** Whether any output of the stream is queued. */
  get hasQueue(): boolean {
    return (
      this.queuedHead !== undefined || this.queuedBytes > 0 || this.queuedTrailers !== undefined
    );
  }
}
