/**
 * Sends errors between threads. Node's structured clone keeps neither the class of an error nor its
 * code, so the sender packs the error, and the receiver unpacks it.
 */
import { CodedError } from "./errors.ts";

/** An error as plain data, which can be posted to another thread. */
export interface SentError {
  readonly name: string;
  readonly message: string;
  readonly stack: string | undefined;
  /** The error's own properties with primitive values, such as `code`, `detail` and `path`. */
  readonly properties: Readonly<Record<string, unknown>>;
  readonly cause: SentError | undefined;
}

/** The classes that the receiver restores, by the `name` of their errors. */
type ErrorClasses = Readonly<Record<string, { readonly prototype: Error }>>;

/** Converts any thrown value to plain data, including its chain of causes. */
export function packError(thrown: unknown): SentError {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const { name, message, stack, cause } = error;
  const primitiveEntries = Object.entries(error).filter(([, value]) =>
    ["string", "number", "bigint", "boolean"].includes(typeof value),
  );
  return {
    name,
    message,
    stack,
    properties: Object.fromEntries(primitiveEntries),
    cause: cause === undefined ? undefined : packError(cause),
  };
}

/**
 * Restores an error. If its name is not in `classes`, it becomes a `CodedError` if it has a
 * `detail`, and otherwise a plain `Error`.
 */
export function unpackError(sent: SentError, classes: ErrorClasses): Error {
  const { name, message, stack, properties, cause } = sent;
  const options = cause === undefined ? {} : { cause: unpackError(cause, classes) };
  const error = new Error(message, options);

  const defaultClass = "detail" in properties ? CodedError : Error;
  const { prototype } = classes[name] ?? defaultClass;
  Object.setPrototypeOf(error, prototype);
  return Object.assign(error, properties, { name, stack });
}
