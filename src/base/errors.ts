/**
 * Walnut has three families of errors:
 *
 * - The environment has failed, such as a disk or a peer. This is a `CodedError`.
 * - The caller has made an invalid request. This is a `CodedError`, too.
 * - Walnut has a bug. This is an `InvariantError`, and no code may catch it in order to continue.
 */

/** Reports a bug: an invariant does not hold. The process stops. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/**
 * Checks an invariant. The check also runs in production.
 *
 * @param detail States the invariant, with the actual values. On a hot path, pass a function, so
 *   that the text is built only after a failure.
 * @throws InvariantError
 */
export function invariant(condition: boolean, detail: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantError(typeof detail === "string" ? detail : detail());
}

/**
 * Marks code that the types prove unreachable. It throws an `InvariantError` if it is reached
 * anyway.
 */
export function unreachable(value: never, where: string): never {
  throw new InvariantError(`${where}: unexpected ${String(value)}`);
}

/**
 * The parts of an error's `detail`. Code that needs one part reads its field, and never searches or
 * cuts the text, which may be reworded.
 */
export interface DetailParts {
  /** What is wrong, as one clause. */
  readonly finding: string;
  /**
   * Further clauses that describe the damage in a WAL. If an error has evidence, `walnut doctor`
   * replaces the error's advice with its own.
   */
  readonly evidence?: readonly string[];
  /**
   * What the error means, and what to do. This is a clause, or whole sentences if it begins with a
   * capital letter.
   */
  readonly advice?: string | undefined;
  /** The flag that the error is about. */
  readonly flag?: string;
}

/**
 * Reports that the environment has failed, or that the caller has made an invalid request.
 *
 * `code` is stable, and meant for programs. `detail` is meant for people. It names the location,
 * such as a file and an offset, and the expected and the actual value. If the reader can do
 * something, it also says what to do.
 */
export abstract class CodedError<Code extends string> extends Error {
  readonly code: Code;
  /** The message without the code. */
  readonly detail: string;
  // These are the `DetailParts`. They exist only if the error was created with parts, or got advice
  // later.
  declare readonly finding?: string;
  declare readonly evidence?: readonly string[];
  declare readonly advice?: string;
  declare readonly flag?: string;

  constructor(code: Code, detail: string | DetailParts, options?: ErrorOptions) {
    const text = typeof detail === "string" ? detail : joinParts(detail);
    super(`${code}: ${text}`, options);
    this.code = code;
    this.detail = text;
    if (typeof detail !== "string") Object.assign(this, detail);
  }

  /**
   * Appends a sentence that says what to do. It is for a caller that knows more than the code that
   * threw the error.
   */
  addAdvice(sentence: string): void {
    const detail = `${this.detail.replace(/\.$/, "")}. ${sentence}`;
    Object.assign(this, {
      finding: this.finding ?? this.detail,
      detail,
      message: `${this.code}: ${detail}`,
    });
  }
}

function joinParts({ finding, evidence = [], advice }: DetailParts): string {
  const clauses = [finding, ...evidence].join("; ");
  if (advice === undefined) return clauses;
  const isSentence = /^[A-Z]/.test(advice);
  return `${clauses}${isSentence ? "." : ";"} ${advice}`;
}

/** Returns the text of any thrown value, for a log line or a longer message. */
export function describeError(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * Returns the text for an error that ends a command. A `CodedError` already says what to do. Any
 * other error is a bug, so its stack trace is shown.
 */
export function describeFailure(error: unknown): string {
  const isBug = error instanceof Error && !(error instanceof CodedError);
  if (isBug) return error.stack ?? error.message;
  return describeError(error);
}
