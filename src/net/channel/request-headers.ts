/**
 * Builds the HTTP/2 headers for the requests of Walnut's gRPC client. Most calls of a method have
 * the same headers. So the last list of each method is cached, and with it that list's HPACK
 * encoding.
 */
import { type OutgoingField, OutgoingFields } from "../http2/fields.ts";

/**
 * The metadata of a call, with lower-case names and ASCII values. The cache compares lists by
 * identity, so calls with equal metadata should pass the same list.
 */
export type Metadata = readonly (readonly [name: string, value: string])[];

/** The headers of a method's last call, and the arguments from which they were built. */
interface CachedHeaders {
  readonly metadata: Metadata;
  readonly timeout: string;
  readonly fields: OutgoingFields;
}

/** The cache is cleared when it has this many methods. */
const CACHED_METHODS_MAX = 64;

/** The number in `grpc-timeout` has at most 8 digits. */
const TIMEOUT_COUNT_MAX = 99_999_999;

/** The units of `grpc-timeout` that the client uses, finest first. */
const TIMEOUT_UNITS: readonly (readonly [unit: string, milliseconds: number])[] = [
  ["m", 1],
  ["S", 1_000],
  ["M", 60_000],
  ["H", 3_600_000],
];

export class RequestHeaders {
  readonly #scheme: string;
  readonly #authority: string;
  readonly #cacheByPath = new Map<string, CachedHeaders>();

  constructor(isSecure: boolean, authority: string) {
    this.#scheme = isSecure ? "https" : "http";
    this.#authority = authority;
  }

  /** Returns the headers of a call. `timeoutMs` is Infinity if the call has no deadline. */
  fieldsFor(path: string, metadata: Metadata, timeoutMs: number): OutgoingFields {
    const timeout = timeoutText(timeoutMs);
    const cached = this.#cacheByPath.get(path);
    if (cached !== undefined && cached.metadata === metadata && cached.timeout === timeout) {
      return cached.fields;
    }

    const fields = OutgoingFields.repeated(...this.#listFields(path, metadata, timeout));
    if (this.#cacheByPath.size >= CACHED_METHODS_MAX) this.#cacheByPath.clear();
    this.#cacheByPath.set(path, { metadata, timeout, fields });
    return fields;
  }

  *#listFields(path: string, metadata: Metadata, timeout: string): Generator<OutgoingField> {
    yield { name: ":method", value: "POST", reused: true };
    yield { name: ":scheme", value: this.#scheme, reused: true };
    yield { name: ":path", value: path, reused: true };
    yield { name: ":authority", value: this.#authority, reused: true };
    yield { name: "content-type", value: "application/grpc", reused: true };
    yield { name: "user-agent", value: "grpc-walnut", reused: true };
    yield { name: "te", value: "trailers", reused: true };
    yield { name: "grpc-accept-encoding", value: "gzip", reused: true };
    if (timeout !== "") yield { name: "grpc-timeout", value: timeout };
    for (const [name, value] of metadata) yield { name, value, reused: true };
  }
}

/**
 * Returns the value of the header `grpc-timeout`, or an empty text for no timeout.
 *
 * The timeout is rounded up to three significant digits, which adds at most 1 %. Calls with the
 * same timeout then have the same header, although a little time passes before each is sent. The
 * rounding does no harm, because the client itself ends the call at its exact deadline.
 */
function timeoutText(timeoutMs: number): string {
  if (timeoutMs === Number.POSITIVE_INFINITY) return "";
  const positiveMs = Math.max(1, timeoutMs);
  const precisionMs = 10 ** Math.max(0, Math.floor(Math.log10(positiveMs)) - 2);
  const roundedMs = Math.ceil(positiveMs / precisionMs) * precisionMs;

  // A long timeout needs a coarser unit. If even hours do not fit, the longest timeout is sent.
  for (const [unit, unitMs] of TIMEOUT_UNITS) {
    const count = Math.ceil(roundedMs / unitMs);
    if (count <= TIMEOUT_COUNT_MAX) return `${count}${unit}`;
  }
  return `${TIMEOUT_COUNT_MAX}H`;
}
