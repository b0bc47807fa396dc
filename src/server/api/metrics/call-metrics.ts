/**
 * Counts gRPC calls by method and status, as the metrics `grpc_server_…` that etcd gets from Go's
 * gRPC middleware. Every call passes here. So the series of a method are looked up by their labels
 * only once, and after that a call only increments numbers.
 */
import type {
  CallObserver,
  HandlerKind,
  HandlerTable,
  MessageCounters,
} from "../../../net/grpc/handler.ts";
import { GRPC_STATUS_NAMES, GrpcStatus } from "../../../net/grpc/status.ts";
import type { ResponseBehaviour } from "../../../base/versions/responses.ts";
import type { Distribution, Family, Labels, Registry, Sample } from "./registry.ts";

/** The values of the label `grpc_type`. */
const GRPC_TYPES: Record<HandlerKind, string> = {
  unary: "unary",
  serverStreaming: "server_stream",
  bidirectional: "bidi_stream",
};

const METHOD_LABELS = ["grpc_type", "grpc_service", "grpc_method"];
const DURATION_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** The methods that etcd's metrics page lists only after their first call, and Walnut's own. */
const LISTED_WHEN_CALLED = /^\/(?:v3lockpb|v3electionpb|walnutpb)\./;
/**
 * Walnut serves this method whichever version it acts as. It is listed before its first call only
 * if that version of etcd has it.
 */
const RANGE_STREAM_PATH = "/etcdserverpb.KV/RangeStream";
/** This method is labeled as the server stream that gRPC defines, but its handler is bidirectional. */
const HEALTH_WATCH_PATH = "/grpc.health.v1.Health/Watch";

interface MethodSeries {
  readonly labels: Labels;
  readonly started: Sample;
  /** The calls that have ended, by gRPC status. Each series is created when it is first needed. */
  readonly handled: (Sample | undefined)[];
  readonly received: Sample;
  /** Undefined until the method is listed or has sent its first message, as in etcd. */
  sent: Sample | undefined;
  /** The unary calls that have failed since the last scrape. Some versions count them in `sent`. */
  errorsSinceScrape: number;
  /** Undefined unless the metrics are extensive. */
  readonly duration: Distribution | undefined;
}

export class CallMetrics implements CallObserver {
  readonly #started: Family<Sample>;
  readonly #handled: Family<Sample>;
  readonly #received: Family<Sample>;
  readonly #sent: Family<Sample>;
  readonly #duration: Family<Distribution> | undefined;
  /** By gRPC path. */
  readonly #methods = new Map<string, MethodSeries>();

  /** Adds the families to `registry`. With `extensive`, they include the durations of calls. */
  constructor(registry: Registry, { extensive }: { readonly extensive: boolean }) {
    const counter = (name: string, help: string, labels = METHOD_LABELS): Family<Sample> =>
      registry.samples({ name, kind: "counter", help, labels });
    this.#started = counter("grpc_server_started_total", "Calls that began.");
    this.#handled = counter("grpc_server_handled_total", "Calls that ended, by status.", [
      ...METHOD_LABELS,
      "grpc_code",
    ]);
    this.#received = counter("grpc_server_msg_received_total", "Messages received from clients.");
    this.#sent = counter("grpc_server_msg_sent_total", "Messages sent to clients.");

    if (extensive) {
      this.#duration = registry.histogram({
        name: "grpc_server_handling_seconds",
        kind: "histogram",
        help: "Time from the first bytes of a call to its end.",
        labels: METHOD_LABELS,
        buckets: DURATION_BUCKETS,
      });
    }
  }

  /** Lists the methods that etcd's page shows before their first call. */
  serves(handlers: HandlerTable): void {
    for (const [path, { kind }] of handlers) {
      const isListedLater = path === RANGE_STREAM_PATH || LISTED_WHEN_CALLED.test(path);
      if (!isListedLater) this.#listMethod(path, kind);
    }
  }

  /**
   * Applies the differences between the versions of etcd. That happens at a scrape, so that a call
   * does not have to ask for the version.
   */
  beforeScrape({ listsRangeStream, countsErrorsAsSent }: ResponseBehaviour): void {
    if (listsRangeStream) this.#listMethod(RANGE_STREAM_PATH, "serverStreaming");
    for (const method of this.#methods.values()) {
      if (countsErrorsAsSent && method.errorsSinceScrape > 0) {
        this.#sentOf(method).add(method.errorsSinceScrape);
      }
      method.errorsSinceScrape = 0;
    }
  }

  /** Counts the start of a call. For a unary call, this also counts its request. */
  started(path: string, kind: HandlerKind): void {
    const method = this.#methodOf(path, kind);
    method.started.value++;
    if (kind === "unary") method.received.value++;
  }

  /** Counts the end of a call. For a unary call, this also counts its response. */
  ended(path: string, kind: HandlerKind, status: number, tookMs: number): void {
    const method = this.#methodOf(path, kind);
    this.#handledOf(method, status).value++;
    method.duration?.observe(tookMs / 1000);

    if (kind !== "unary") return;
    if (status === GrpcStatus.ok) {
      this.#sentOf(method).add(1);
    } else {
      method.errorsSinceScrape++;
    }
  }

  /** Returns the counters with which a stream counts its own messages. */
  messagesOf(path: string, kind: HandlerKind): MessageCounters {
    const method = this.#methodOf(path, kind);
    return { received: method.received, sent: { add: (by) => this.#sentOf(method).add(by) } };
  }

  /**
   * Creates all series of a method, for every status. The first failure then increments a series
   * instead of adding one, and so shows up in a rate.
   */
  #listMethod(path: string, kind: HandlerKind): void {
    const method = this.#methodOf(path, kind);
    this.#sentOf(method);
    for (const status of GRPC_STATUS_NAMES.keys()) this.#handledOf(method, status);
  }

  /** Finds or creates the series of a method. */
  #methodOf(path: string, kind: HandlerKind): MethodSeries {
    let method = this.#methods.get(path);
    if (method === undefined) {
      method = this.#createMethod(labelsOf(path, kind));
      this.#methods.set(path, method);
    }
    return method;
  }

  #createMethod(labels: Labels): MethodSeries {
    return {
      labels,
      started: this.#started.with(labels),
      handled: [],
      received: this.#received.with(labels),
      sent: undefined,
      errorsSinceScrape: 0,
      duration: this.#duration?.with(labels),
    };
  }

  /** Finds or creates the series of a method's sent messages. */
  #sentOf(method: MethodSeries): Sample {
    method.sent ??= this.#sent.with(method.labels);
    return method.sent;
  }

  /** Finds or creates the series of a method's calls that have ended with this status. */
  #handledOf(method: MethodSeries, status: number): Sample {
    const known = method.handled[status];
    if (known !== undefined) return known;

    const statusName = GRPC_STATUS_NAMES[status] ?? "Unknown";
    const sample = this.#handled.with({ ...method.labels, grpc_code: statusName });
    method.handled[status] = sample;
    return sample;
  }
}

/** Returns the labels of the method with a path of the form `/SERVICE/METHOD`. */
function labelsOf(path: string, kind: HandlerKind): Labels {
  const slash = path.lastIndexOf("/");
  const definedKind = path === HEALTH_WATCH_PATH ? "serverStreaming" : kind;
  return {
    grpc_type: GRPC_TYPES[definedKind],
    grpc_service: path.slice(1, slash),
    grpc_method: path.slice(slash + 1),
  };
}
