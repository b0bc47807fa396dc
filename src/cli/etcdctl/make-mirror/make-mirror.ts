/**
 * The command `make-mirror`. This file parses its flags, connects to the destination, and shows the
 * progress. `mirror.ts` does the copying.
 */
import { maskEndpoint } from "../../../base/display/mask.ts";
import { Client, type ClientOptions } from "../../../client/client.ts";
import { askSecret, parseUser } from "../../connection/global-flags.ts";
import type { Run, CommandContext } from "../../command/command.ts";
import { badArguments } from "../../io/failure.ts";
import { createBar } from "../../print/progress.ts";
import { readTls } from "../../connection/tls-files.ts";
import { rawLines } from "../../io/command-io.ts";
import { onlyArgument } from "../../command/only-argument.ts";
import { mirror, type MirrorPhase, renaming } from "./mirror.ts";

/** The flags of `make-mirror`. */
export interface MirrorFlags {
  readonly prefix: string;
  readonly destPrefix: string;
  readonly noDestPrefix?: boolean;
  readonly destCert: string;
  readonly destKey: string;
  readonly destCacert: string;
  readonly destInsecureTransport?: boolean;
  /** Set by `--dest-insecure-transport=false`. */
  readonly notDestInsecureTransport?: boolean;
  readonly destUser: string;
  readonly destPassword: string;
  readonly rev: number;
  readonly maxTxnOps: number;
}

/** The interval at which the number of copied keys is printed, as in etcdctl. */
const COUNT_INTERVAL_MS = 30_000;

/** Runs until it is interrupted or fails. */
export const makeMirror: Run<MirrorFlags> = async (context, args, flags) => {
  const endpoints = onlyArgument(args, "make-mirror takes one destination argument");
  const destination = new Client(await destinationOptions(context, endpoints, flags));
  try {
    if (flags.noDestPrefix === true && flags.destPrefix !== "") {
      throw badArguments(
        "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one",
      );
    }
    await mirrorWithProgress(context, destination, flags);
  } finally {
    destination.close();
  }
};

/**
 * Returns the options of the destination's client. It shares the source's settings, such as the
 * timeouts, but none of its credentials. If the user has no password, this asks for one.
 */
async function destinationOptions(
  { globals, io }: CommandContext,
  endpointList: string,
  flags: MirrorFlags,
): Promise<ClientOptions> {
  const endpoints = endpointList.split(",").map((endpoint) => maskEndpoint(endpoint.trim()));
  const tls = await readTls({
    files: { cert: flags.destCert, key: flags.destKey, cacert: flags.destCacert },
    isOffByDefault: flags.notDestInsecureTransport !== true,
    anyServer: false,
    serverName: "",
  });

  let user = parseUser(flags.destUser, flags.destPassword);
  const hasPassword = flags.destPassword !== "" || flags.destUser.includes(":");
  if (user !== undefined && !hasPassword) {
    const lines = rawLines(io.stdin());
    user = { ...user, password: await askSecret("Destination Password: ", lines, io) };
    // Otherwise, an open standard input would keep the process running.
    await lines.return(undefined);
  }

  const { tls: _tls, user: _user, token: _token, ...sharedOptions } = globals.client;
  return {
    ...sharedOptions,
    endpoints,
    ...(tls === undefined ? {} : { tls }),
    ...(user === undefined ? {} : { user }),
  };
}

/** Runs the mirror. The number of copied keys is shown in a bar, and printed at intervals. */
async function mirrorWithProgress(
  { io, client, globals }: CommandContext,
  destination: Client,
  flags: MirrorFlags,
): Promise<never> {
  const prefix = io.argumentBytes(flags.prefix);
  const destinationKeyOf = renaming(
    prefix,
    flags.noDestPrefix === true,
    io.argumentBytes(flags.destPrefix),
  );
  const copiesAllKeys = flags.rev <= globals.behaviour.mirrorCopiesUpToRevision;

  using progress = createBar("mirrored {value} keys, {state}");
  let copiedCount = 0;
  const onCopied = (count: number, phase: MirrorPhase): void => {
    copiedCount += count;
    progress.show(copiedCount, copiedCount, { state: phase });
  };

  const stopTimer = io.every(COUNT_INTERVAL_MS, () => io.out(`${copiedCount}\n`));
  try {
    return await mirror({
      source: client,
      destination,
      prefix,
      destinationKeyOf,
      startRevision: copiesAllKeys ? undefined : flags.rev,
      txnOperationsMax: Math.max(1, flags.maxTxnOps),
      onCopied,
    });
  } finally {
    stopTimer();
  }
}
