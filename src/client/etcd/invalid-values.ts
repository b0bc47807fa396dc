/**
 * Handles stored values that `Etcd` cannot decode. Any client can put any bytes under a key, so a
 * program must expect such values.
 *
 * A single read fails with an `InvalidValueError`. The calls `etcd.watch`, `etcd.mirror` and
 * `etcd.leaders` instead report the value, skip it and continue.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import { type DecodeFailure, describeValue, type SchemaIssue, textOf } from "./values.ts";

/** A value is not UTF-8 text, is not JSON, or does not match the schema. */
export class InvalidValueError extends TypeError {
  override readonly name = "InvalidValueError";
  /** The key without the prefix of the namespace. The message has the whole key. */
  readonly key: string;
  /** The faults that the schema has found. Is empty if the value is invalid for another reason. */
  readonly issues: readonly SchemaIssue[];

  constructor(storedKey: Uint8Array, prefixLength: number, failure: DecodeFailure) {
    const { problem, issues = [], cause } = failure;
    const message = `the value of ${JSON.stringify(textOf(storedKey))} ${problem}`;
    super(message, cause === undefined ? {} : { cause });
    this.key = textOf(storedKey.subarray(prefixLength));
    this.issues = issues;
  }
}

/** Options of the calls that continue after an invalid value. */
export interface InvalidValueOptions {
  /**
   * Called for each value that is left out because it is invalid. By default, the process gets a
   * warning.
   */
  readonly onInvalid?: ((error: InvalidValueError) => void) | undefined;
}

type InvalidValueReporter = (error: InvalidValueError) => void;

/**
 * Returns the program's `onInvalid`, or else a function that emits a process warning.
 *
 * @throws TypeError if `onInvalid` is not a function
 */
export function reporterOf({ onInvalid = emitWarning }: InvalidValueOptions): InvalidValueReporter {
  if (typeof onInvalid === "function") return onInvalid;
  throw new TypeError(`onInvalid must be a function, found ${describeValue(onInvalid)}`);
}

/**
 * Returns a handler for `Promise.catch`. The handler reports an invalid value and returns undefined
 * in its place. It throws all other errors again.
 */
export function skipInvalid(report: InvalidValueReporter): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof InvalidValueError)) throw error;
    report(error);
    return undefined;
  };
}

/**
 * Throws an error that has occurred while the response to a write was decoded. The text of an
 * `InvalidValueError` gets a note, so that it does not suggest that nothing has changed.
 */
export function throwAfterWrite(error: unknown): never {
  if (error instanceof InvalidValueError) {
    error.message += " (in the response: the write was executed)";
  }
  throw error;
}

function emitWarning({ message }: InvalidValueError): void {
  process.emitWarning(
    `${escapeLine(message)}; it is left out. Set the option onInvalid to handle this`,
  );
}
