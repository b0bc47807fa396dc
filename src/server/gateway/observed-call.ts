/**
 * Reports a call of the gateway in the same way as the gRPC server reports its calls: to the
 * observer, which keeps the metrics, and to the call's meter, which charges the call to its
 * client.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type {
  CallObserver,
  HandlerKind,
  MessageCounters,
  Traffic,
} from "../../net/grpc/handler.ts";
import type { GatewayCall } from "./gateway-call.ts";

export class ObservedCall {
  readonly #observer: CallObserver | undefined;
  readonly #traffic: Traffic;
  readonly #kind: HandlerKind;
  readonly #call: GatewayCall;
  readonly #clock: Clock;

  #state: "new" | "running" | "ended" = "new";
  /** Counts the messages of a stream. Undefined for a unary call, and before `begin`. */
  #counters: MessageCounters | undefined;

  constructor(
    observer: CallObserver | undefined,
    traffic: Traffic,
    kind: HandlerKind,
    call: GatewayCall,
    clock: Clock,
  ) {
    this.#observer = observer;
    this.#traffic = traffic;
    this.#kind = kind;
    this.#call = call;
    this.#clock = clock;
  }

  /** Reports the start of the call. A call that ends before this is reported only to its meter. */
  begin(): void {
    this.#state = "running";
    this.#observer?.started(this.#call.path, this.#kind);
    if (this.#kind !== "unary") {
      this.#counters = this.#observer?.messagesOf?.(this.#call.path, this.#kind);
    }
  }

  onReceived(message: Uint8Array): void {
    this.#traffic.receivedBytes += message.length;
    this.#counters?.received.add(1);
    this.#call.meter?.onReceived(message);
  }

  /** @param messageBytes the size of the encoded message, and not that of its JSON */
  onSent(messageBytes: number): void {
    this.#traffic.sentBytes += messageBytes;
    this.#counters?.sent.add(1);
    this.#call.meter?.onSent(messageBytes);
  }

  /** Reports the end of the call with its gRPC status. Only the first report counts. */
  end(status: number): void {
    if (this.#state === "ended") return;
    const hasBegun = this.#state === "running";
    this.#state = "ended";

    const { path, peer, meter, receivedAt } = this.#call;
    const tookMs = this.#clock.now() - receivedAt;
    if (hasBegun) this.#observer?.ended(path, this.#kind, status, tookMs, peer);
    meter?.onEnded(status, tookMs);
  }
}
