/** The error for a server setting that cannot be used, wherever the setting was written. */
import { CodedError } from "../../base/errors.ts";

/** An error in the flags, the environment or the configuration file. */
export class ArgumentError extends CodedError<
  | "FLAG_UNKNOWN"
  | "FLAG_INVALID"
  | "FLAG_UNSUPPORTED"
  | "ARGUMENT_UNEXPECTED"
  | "CONFIG_FILE_INVALID"
> {
  override readonly name = "ArgumentError";
  /** etcd's exit code: 2 for a flag that is invalid on the command line, 1 for everything else. */
  readonly exitCode: 1 | 2;

  constructor(
    code: ArgumentError["code"],
    detail: string,
    options: ErrorOptions & { readonly exitCode?: 2 } = {},
  ) {
    super(code, detail, options);
    this.exitCode = options.exitCode ?? 1;
  }
}

/**
 * Rejects flags whose values are well-formed, but cannot be used.
 *
 * @throws ArgumentError `FLAG_INVALID`, with the exit code 1
 */
export function rejectFlag(detail: string): never {
  throw new ArgumentError("FLAG_INVALID", detail);
}
