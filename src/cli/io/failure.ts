/**
 * Reports the error that ends a command. The first line, `Error: …`, and the exit code are
 * etcdctl's, so scripts keep working. Where Walnut knows what to do next, it adds a line of advice
 * that begins with `walnut:`.
 */
import { describeError } from "../../base/errors.ts";
import { urlAsPathFault } from "../../base/addresses/url-as-path.ts";
import { LoginError, SessionError } from "../../client/errors.ts";
import { unreachableIn } from "../../client/unreachable.ts";
import { quoteText } from "./go-text.ts";

/** etcdctl's exit codes. */
export const ExitCode = {
  error: 1,
  badConnection: 2,
  invalidInput: 3,
  badFeature: 4,
  interrupted: 5,
  badArguments: 128,
} as const;

/** An error that ends a command with a certain exit code. */
export class CommandFailure extends Error {
  override readonly name = "CommandFailure";
  readonly exitCode: number;
  /** Whether the command has already printed the message. Only the advice is then printed. */
  readonly isReported: boolean;
  /** What the user can do next. If it is undefined, the advice is derived from the message. */
  readonly advice: string | undefined;

  constructor(
    exitCode: number,
    sentence: string,
    options?: ErrorOptions & { isReported?: boolean; advice?: string },
  ) {
    super(sentence, options);
    this.exitCode = exitCode;
    this.isReported = options?.isReported ?? false;
    this.advice = options?.advice;
  }
}

/** Returns the failure of a command whose arguments or flags are wrong. */
export function badArguments(sentence: string, options?: ErrorOptions): CommandFailure {
  return new CommandFailure(ExitCode.badArguments, sentence, options);
}

/**
 * Checks that a command was given no arguments.
 *
 * @throws CommandFailure with `sentence` as its message
 */
export function rejectArguments(args: readonly string[], sentence: string): void {
  if (args.length > 0) throw badArguments(sentence);
}

/**
 * Checks that a path from the command line is not a URL, and returns it.
 *
 * @param label the flag or the argument, as the error names it
 * @throws CommandFailure
 */
export function localPath(label: string, path: string): string {
  const fault = urlAsPathFault(path);
  if (fault !== undefined) throw badArguments(`${label}: ${fault}`);
  return path;
}

/**
 * Checks that all these flags are set, and returns them.
 *
 * @param flags the values, by the names that the error shows
 * @throws CommandFailure that lists the missing flags
 */
export function requiredFlags<Name extends string>(
  flags: Readonly<Record<Name, string | undefined>>,
): Readonly<Record<Name, string>> {
  const missingNames = (Object.keys(flags) as Name[]).filter((name) => flags[name] === undefined);
  if (missingNames.length === 0) return flags as Record<Name, string>;
  throw new CommandFailure(
    ExitCode.error,
    `required flag(s) ${missingNames.map(quoteText).join(", ")} not set`,
  );
}

/** The advice for the error messages of etcd's API and of gRPC. The first matching row applies. */
const NEXT_STEPS: readonly (readonly [message: RegExp, advice: string])[] = [
  [/has been compacted$/, "this part of the history is already deleted: use a newer revision"],
  [/is a future revision$/, "`walnut endpoint status -w fields` shows the current revision"],
  [
    /database space exceeded$/,
    "a write may have been applied nevertheless. Free some space: `walnut compaction REVISION`, `walnut defrag`, then `walnut alarm disarm`; or increase the member's --quota-backend-bytes",
  ],
  [
    /no leader$/,
    "a majority of the members must be running: `walnut doctor` with your --endpoints or --cluster-dir shows which are",
  ],
  [
    /^etcdserver: unhealthy cluster$/,
    "members can only be changed while all voting members are connected: `walnut endpoint status --cluster` shows which are",
  ],
  [
    /not enough started members$/,
    "start the members that were added, or remove them: `walnut member list` shows which are unstarted",
  ],
  [/member not found$/, "`walnut member list` shows the IDs"],
  [
    /in sync with leader$/,
    "the learner is not started, or has not received all data yet: try again later",
  ],
  [/too many learner members/, "promote or remove the existing learner first"],
  [/Peer URLs already exists$/, "another member has this URL: `walnut member list` shows which"],
  [
    /bad leader transferee$/,
    "only a voting member can become leader: `walnut member list` shows the IDs",
  ],
  [/user name is empty$/, "authentication is enabled: use --user NAME:PASSWORD"],
  [/invalid user ID or password$/, "as root, `walnut user list` shows the names"],
  [
    /permission denied$/,
    "as root, `walnut user get NAME --detail` shows the permissions of a user",
  ],
  [
    /root user does not exist$/,
    "run `walnut user add root` first: only root can disable authentication again",
  ],
  [/requested lease not found\)?$/, "the lease has expired, was revoked or never existed"],
  [/^KeyFile and CertFile must both be present/, "give both --cert and --key, or neither"],
  [/PEM inputs may have been switched$/, "--cert takes the certificate, and --key its private key"],
  [/^couldn't find local name/, "set --name to one of the names in --initial-cluster"],
  [/^member peer urls not provided$/, "add --peer-urls, as in --peer-urls=https://10.0.0.4:2380"],
  [/^URL scheme must be http/, "write the whole URL, as in https://10.0.0.4:2380"],
  [/key not found$/, "--ignore-value and --ignore-lease need an existing key"],
  [/unknown method RangeStream/, "--stream needs a member of version 3.7"],
  [
    /trying to send message larger than max/,
    "split the value, or increase --max-request-bytes, of this command and of the member",
  ],
  [
    /larger than max/,
    "split the value, or increase the member's --max-request-bytes; for a response, increase --max-recv-bytes",
  ],
  [
    /not empty or could not be read$/,
    "a restore overwrites nothing: name a new --data-dir, or move the old one aside",
  ],
  [/request is too large$/, "split the value, or increase the member's --max-request-bytes"],
  [/too many operations/, "split the transaction, or increase the member's --max-txn-ops"],
  [/duplicate key/, "a transaction can write each key only once"],
  [
    /code = Unavailable desc = (walnut: (?!the disk|too many)|there is no connection available)/,
    "the member does not serve yet, and has rejected the request. `walnut doctor` with your --endpoints or --cluster-dir shows what it waits for",
  ],
  [
    /server stopped$|code = Unavailable/,
    "the connection was lost during the request: a write may or may not have been applied. Check before you repeat it",
  ],
];

/** Returns the advice for an error message, or undefined if the message says enough. */
export function nextStep(message: string): string | undefined {
  return NEXT_STEPS.find(([pattern]) => pattern.test(message))?.[1];
}

/** Returns the lines to print on standard error for any error, and the exit code. */
export function failureLines(error: unknown): {
  readonly lines: readonly string[];
  readonly exitCode: number;
} {
  const lines: string[] = [];
  const isReported = error instanceof CommandFailure && error.isReported;
  if (!isReported) lines.push(`Error: ${messageOf(error)}`);

  const advice = maybeAdvice(error);
  if (advice !== undefined) lines.push(`walnut: ${advice}`);
  return { lines, exitCode: exitCodeOf(error) };
}

/**
 * Returns the same failure with changed advice, for a command to which the usual advice does not
 * apply. For example, the destination of `make-mirror` has flags of its own. An error without
 * advice is returned unchanged.
 */
export function withRewrittenAdvice(error: unknown, rewrite: (advice: string) => string): unknown {
  const advice = maybeAdvice(error);
  if (advice === undefined) return error;
  return new CommandFailure(exitCodeOf(error), messageOf(error), {
    cause: error,
    advice: rewrite(advice),
  });
}

/**
 * Returns the message of a failed call, for a line about one endpoint. Unlike etcdctl's message, it
 * adds the reason if TLS has failed, or if a proxy did not connect.
 */
export function describeCallError(error: unknown): string {
  const message = describeError(error);
  const unreachable = unreachableIn(error);
  if (unreachable?.tlsAdvice !== undefined) return `${message}: ${unreachable.tlsAdvice}`;
  if (unreachable?.isProxied === true) return `${message}: ${unreachable.reason}`;
  return message;
}

function maybeAdvice(error: unknown): string | undefined {
  if (error instanceof CommandFailure && error.advice !== undefined) return error.advice;
  if (error instanceof SessionError && error.code === "SESSION_OVER") {
    return "the lease could not be renewed in time, so another client may hold the lock or lead now. Check the members with `walnut endpoint health`";
  }

  const unreachable = unreachableIn(error);
  if (unreachable?.tlsAdvice !== undefined) return `no connection to ${unreachable.tlsAdvice}`;
  if (unreachable?.isRejected === true) return `check --endpoints (${unreachable.reason})`;

  const message = messageOf(error);
  const isTimeout = /^(.*\()?context deadline exceeded\)?$/.test(message);
  if (isTimeout) {
    const reason = unreachable === undefined ? "" : ` (${unreachable.reason})`;
    return `no response in time${reason}. Check with \`walnut endpoint health\` that a member is running at --endpoints; --command-timeout allows more time`;
  }
  return nextStep(message);
}

function exitCodeOf(error: unknown): number {
  if (error instanceof CommandFailure) return error.exitCode;
  // etcdctl's client authenticates while it connects, so a failed login is a failed connection.
  return error instanceof LoginError ? ExitCode.badConnection : ExitCode.error;
}

/** Returns the message of an error as etcdctl prints it. */
function messageOf(error: unknown): string {
  if (error instanceof SessionError) return error.detail;
  return error instanceof Error ? error.message : String(error);
}
