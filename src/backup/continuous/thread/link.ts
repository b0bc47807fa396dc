/**
 * Remote procedure calls between two threads, in both directions. Each thread has one `Link`, which
 * calls the methods of the other side and serves its own. Arguments and results are copied, and
 * errors keep their codes.
 */
import { DiskError } from "../../../base/platform/disk-error.ts";
import { packError, unpackError, type SentError } from "../../../base/sent-errors.ts";
import { BackupError } from "../../service/errors.ts";

/** Requires that all members of `Side` are methods. */
type Methods<Side> = { readonly [Name in keyof Side]: (...args: never[]) => unknown };

interface CallMessage {
  readonly kind: "call";
  /** The response has the same ID. A call without an ID gets no response. */
  readonly id: number | undefined;
  readonly name: string;
  readonly args: unknown[];
}

type ResponseMessage =
  | { readonly kind: "result"; readonly id: number; readonly value: unknown }
  | { readonly kind: "error"; readonly id: number; readonly error: SentError };

type Message = CallMessage | ResponseMessage;

/** A worker, or a worker's port to its parent. */
interface Port {
  postMessage(message: Message): void;
  postMessage(message: Message, transfer: ArrayBuffer[]): void;
  on(event: "message", listener: (message: Message) => void): unknown;
}

interface PendingCall {
  resolve(value: unknown): void;
  reject(error: Error): void;
}

/** `Remote` has the methods that the other side serves. */
export class Link<Remote extends Methods<Remote>> {
  readonly #port: Port;
  readonly #localMethods: object;
  readonly #pendingCalls = new Map<number, PendingCall>();
  #lastCallId = 0;
  /** The error that `end` was given. Undefined while the link works. */
  #endError: Error | undefined;

  /**
   * @param localMethods the methods that the other side calls. If a method returns bytes, their
   *   whole buffer is transferred to the other side, and not copied.
   */
  constructor(port: Port, localMethods: object) {
    this.#port = port;
    this.#localMethods = localMethods;
    port.on("message", (message) => this.#onMessage(message));
  }

  /** Calls a method of the other side, and returns its result. */
  call<Name extends keyof Remote & string>(
    name: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#endError !== undefined) return Promise.reject(this.#endError);
    this.#lastCallId++;
    const id = this.#lastCallId;
    return new Promise((resolve, reject) => {
      this.#port.postMessage({ kind: "call", id, name, args });
      this.#pendingCalls.set(id, { resolve, reject });
    });
  }

  /** Calls a method of the other side without a response. The method must not fail. */
  tell<Name extends keyof Remote & string>(name: Name, ...args: Parameters<Remote[Name]>): void {
    if (this.#endError !== undefined) return;
    this.#port.postMessage({ kind: "call", id: undefined, name, args });
  }

  /** Rejects the pending calls and all further calls, and ignores the other side from now on. */
  end(error: Error): void {
    this.#endError ??= error;
    for (const call of this.#pendingCalls.values()) call.reject(error);
    this.#pendingCalls.clear();
  }

  #onMessage(message: Message): void {
    if (this.#endError !== undefined) return;
    if (message.kind !== "call") {
      this.#onResponse(message);
    } else if (message.id === undefined) {
      this.#invoke(message);
    } else {
      void this.#respond(message.id, message);
    }
  }

  #onResponse(response: ResponseMessage): void {
    const call = this.#pendingCalls.get(response.id)!;
    this.#pendingCalls.delete(response.id);
    if (response.kind === "result") {
      call.resolve(response.value);
    } else {
      call.reject(unpackError(response.error, { BackupError, DiskError }));
    }
  }

  #invoke({ name, args }: CallMessage): unknown {
    const method = Reflect.get(this.#localMethods, name) as () => unknown;
    return Reflect.apply(method, this.#localMethods, args);
  }

  async #respond(id: number, call: CallMessage): Promise<void> {
    try {
      const value = await this.#invoke(call);
      const transferred = value instanceof Uint8Array ? [value.buffer as ArrayBuffer] : [];
      this.#port.postMessage({ kind: "result", id, value }, transferred);
    } catch (error) {
      this.#port.postMessage({ kind: "error", id, error: packError(error) });
    }
  }
}
