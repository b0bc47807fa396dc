/**
 * The methods with which a test turns faults on, and the checks of their arguments.
 * `active-faults.ts` keeps the faults that are on, and `faulty-handlers.ts` applies them to calls.
 */
import { closestWord } from "../../base/display/closest-word.ts";
import type { HandlerTable } from "../../net/grpc/handler.ts";
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import { rejectUnknownOptions } from "../option-names.ts";
import { ActiveFaults, connectionBrokenError, type Fault } from "./active-faults.ts";
import { withFaults } from "./faulty-handlers.ts";

/** Which calls a fault affects. */
export interface FaultOptions {
  /**
   * The number of calls after which the fault ends by itself. By default it lasts until it is
   * ended.
   */
  readonly times?: number | undefined;
}

/** The options of `refuseCalls`, which describe the error of a rejected call. */
export interface RefusalOptions extends FaultOptions {
  /** The gRPC status; by default `unavailable`, which clients may retry. */
  readonly status?: keyof typeof GrpcStatus | undefined;
  /** The text for the client; by default `etcdserver: no leader`. */
  readonly message?: string | undefined;
}

const FAULT_OPTIONS = ["times"] as const satisfies readonly (keyof FaultOptions)[];
const REFUSAL_OPTIONS = [
  "times",
  "status",
  "message",
] as const satisfies readonly (keyof RefusalOptions)[];

const WATCH_PATH = "/etcdserverpb.Watch/Watch";

/** The faults of a server or a cluster. It also knows the served methods, so a test can name them. */
class CallFaults extends ActiveFaults {
  #servedPaths: readonly string[] = [];

  /** Returns handlers that apply these faults, and remembers which methods they serve. */
  wrap(handlers: HandlerTable): HandlerTable {
    this.#servedPaths = [...handlers.keys()];
    return new Map([...handlers].map(([path, handler]) => [path, withFaults(this, path, handler)]));
  }

  /**
   * Returns the gRPC path of a method that is named like `Put` or `KV.Put`. If several services
   * have a method of that name, the service in the package `etcdserverpb` is meant.
   *
   * @throws TypeError for an unknown method
   */
  pathOf(method: string): string {
    const matchingPaths = this.#servedPaths.filter((path) => namesOf(path).includes(method));
    const etcdPath = matchingPaths.find((path) => path.startsWith("/etcdserverpb."));
    const chosenPath = etcdPath ?? matchingPaths[0];
    if (chosenPath !== undefined) return chosenPath;

    const allMethods = this.#servedPaths.map(qualifiedNameOf).join(", ");
    const suggestion = suggestionFor(method, this.#servedPaths.flatMap(namesOf));
    throw new TypeError(
      `there is no method "${method}"; the methods are ${allMethods}${suggestion}`,
    );
  }
}

/**
 * The base class of `TestEtcd` and `TestCluster`, with the faults that a test can turn on. In a
 * cluster, a fault applies to the calls of all members.
 */
export abstract class FaultyCalls {
  protected readonly faults: CallFaults = new CallFaults();

  /**
   * Delays calls: `etcd.delayCalls("Range", 2_000)`. `advance` ends the delay early. On streams,
   * including streams that are already open, it delays each renewal and each response of a watch.
   *
   * @param method the name in etcd's API, such as `Put`, `Range`, `Txn` or `LeaseGrant`
   * @throws TypeError for an unknown method, RangeError if `ms` is negative or not a number
   */
  delayCalls(method: string, ms: number, options: FaultOptions = {}): Fault {
    const isDuration = ms >= 0;
    if (!isDuration) {
      throw new RangeError(`delayCalls: ${ms} is not a delay in milliseconds; give 0 or more`);
    }
    const path = this.faults.pathOf(method);
    const times = readTimes("delayCalls", options, FAULT_OPTIONS);
    return this.faults.add(path, { kind: "delay", ms }, times);
  }

  /**
   * Rejects calls before they have an effect: `etcd.refuseCalls("Put", { times: 1 })`. By default
   * the error says that there is no leader. Open streams of the method end with that error at
   * once.
   */
  refuseCalls(method: string, options: RefusalOptions = {}): Fault {
    const times = readTimes("refuseCalls", options, REFUSAL_OPTIONS);
    const path = this.faults.pathOf(method);
    return this.faults.add(path, { kind: "reject", error: rejectionErrorOf(options) }, times);
  }

  /**
   * Carries out calls, but the connection seems to break before the response:
   * `etcd.loseAnswers("Txn", { times: 1 })`. A stream, even if it is already open, breaks in place
   * of its next response.
   */
  loseAnswers(method: string, options: FaultOptions = {}): Fault {
    const times = readTimes("loseAnswers", options, FAULT_OPTIONS);
    const path = this.faults.pathOf(method);
    return this.faults.add(path, { kind: "lose-response", error: connectionBrokenError() }, times);
  }

  /** Breaks all watch streams: `etcd.cutWatches()`. Clients resume them, and miss nothing. */
  cutWatches(): void {
    this.faults.breakStreams(WATCH_PATH);
  }
}

/** Returns `KV.Put` for `/etcdserverpb.KV/Put`. */
function qualifiedNameOf(path: string): string {
  return path.replace(/^\/(?:.*\.)?(\w+)\//, "$1.");
}

/** Returns both names by which a test may call a method, such as `KV.Put` and `Put`. */
function namesOf(path: string): string[] {
  const qualifiedName = qualifiedNameOf(path);
  return [qualifiedName, qualifiedName.replace(/^.*\./, "")];
}

/** @throws TypeError for an unknown status */
function rejectionErrorOf(options: RefusalOptions): GrpcError {
  const { status = "unavailable", message = "etcdserver: no leader" } = options;
  const statuses = Object.keys(GrpcStatus);
  if (!statuses.includes(status)) {
    throw new TypeError(
      `there is no status "${status}"; give one of ${statuses.join(", ")}${suggestionFor(status, statuses)}`,
    );
  }
  return new GrpcError(GrpcStatus[status], message);
}

/** Checks the options of a fault. Returns the number of calls that it affects, or Infinity. */
function readTimes(context: string, options: FaultOptions, knownNames: readonly string[]): number {
  rejectUnknownOptions(context, options, knownNames);
  const { times = Infinity } = options;
  const isValid = times >= 1;
  if (!isValid) throw new RangeError(`${context}: times is ${times}; give 1 or more`);
  return times;
}

/** Returns the end of an error message that suggests a similar name, or "" if no name is similar. */
function suggestionFor(name: unknown, knownNames: readonly string[]): string {
  const closestName = closestWord(String(name), knownNames);
  return closestName === undefined ? "" : `. Did you mean "${closestName}"?`;
}
