/**
 * The commands `auth export`, `auth diff` and `auth import`, which keep the users and roles of a
 * cluster in a file. `tools/import/users/` plans, checks and applies the changes. This file
 * connects to the cluster, and prints the plan and its result.
 */
import { counted } from "../../../base/display/counted.ts";
import type { Client, ClientOptions } from "../../../client/client.ts";
import { ImportError } from "../errors.ts";
import { changedPlanFault, fingerprintFlagFault, fingerprintLine } from "../fingerprint.ts";
import { applySteps } from "../users/apply-steps.ts";
import { maybeCallerOf } from "../users/caller.ts";
import { checkSteps } from "../users/check-steps.ts";
import { orderSteps } from "../users/order-steps.ts";
import { planFingerprint } from "../users/plan-fingerprint.ts";
import { planSteps, type Step, type UnlistedPolicy } from "../users/plan-steps.ts";
import { type ClusterAccess, readCluster } from "../users/read-cluster.ts";
import { readUsersFile, type UsersFile } from "../users/read-file.ts";
import { stepText } from "../users/step-text.ts";
import { usersFileText } from "../users/write-file.ts";
import { readKeyFile, readKeyStream } from "../../../readers/key-files/read-keys.ts";
import { processIo } from "../../../cli/io/command-io.ts";
import type { OwnContext } from "../../../cli/command/command.ts";
import { untilInterrupted } from "../../../cli/io/interrupt.ts";
import { globalsOf } from "../../../cli/connection/client-flags.ts";
import { openClient } from "../../../cli/connection/global-flags.ts";
import { EXIT_DIFFERENT } from "./diff/outcome.ts";
import { isOutputLost } from "../../../cli/io/output.ts";
import { note, print, writeSlowly } from "../../../cli/print/print.ts";
import { openBar } from "../../../cli/print/progress.ts";

/** The path that stands for standard input. */
const STANDARD_INPUT = "-";

/**
 * The flags for the connection, such as `--endpoints`, which the parser adds to each of these
 * commands.
 */
type ConnectionFlags = Readonly<Record<string, unknown>>;

interface ImportFlags {
  readonly dryRun: boolean;
  /** Whether the import deletes what the file does not list. */
  readonly prune: boolean;
  /** The fingerprint of a plan that somebody has reviewed. Any other plan is rejected. */
  readonly fingerprint?: string;
}

/** An open connection to the cluster, with the users and roles that were read through it. */
interface Target {
  readonly client: Client;
  readonly options: ClientOptions;
  readonly cluster: ClusterAccess;
}

/** Prints the users and roles of the cluster, in the format of the file. */
export function authExport(_context: OwnContext, _args: [], flags: ConnectionFlags): Promise<void> {
  return withTarget(flags, ({ cluster }) => writeSlowly(usersFileText(cluster.access)));
}

/** Prints the changes that would make the cluster equal to the file. Returns the exit code. */
export async function authDiff(
  context: OwnContext,
  [path]: [string],
  flags: ConnectionFlags,
): Promise<number> {
  const file = await readFileArgument(context, path, "prune");
  return withTarget(flags, async (target) => {
    const steps = planSteps(target.cluster.access, file.access, "prune");
    await printPlan(target, steps);
    if (steps.length === 0) print("The users and roles are equal to the file.");
    else print(`The cluster differs from the file by ${counted(steps.length, "change")}.`);
    return steps.length === 0 ? 0 : EXIT_DIFFERENT;
  });
}

/** Prints the plan that gives the cluster the users and roles of the file, and carries it out. */
export async function authImport(
  context: OwnContext,
  [path]: [string],
  flags: ImportFlags,
): Promise<void> {
  const flagFault = fingerprintFlagFault(flags.fingerprint);
  if (flagFault !== undefined) context.reject(flagFault);
  const unlisted = flags.prune ? "prune" : "keep";
  const file = await readFileArgument(context, path, unlisted);

  await withTarget({ ...flags }, async (target) => {
    const { cluster, options } = target;

    // 1. Print the plan, and reject it if it is dangerous.
    const steps = orderSteps(planSteps(cluster.access, file.access, unlisted), cluster.access);
    await printPlan(target, steps);
    checkSteps(steps, cluster, file, maybeCallerOf(options));
    print(steps.length === 0 ? "Nothing to write." : `Plan: ${counted(steps.length, "change")}.`);

    // 2. If the user has named a reviewed plan, this plan must still be the same.
    const fingerprint = planFingerprint(cluster, steps);
    const reviewedFingerprint = flags.fingerprint ?? fingerprint;
    const hasPlanChanged = reviewedFingerprint !== fingerprint;
    if (flags.dryRun && steps.length > 0) print("Nothing was written, because of --dry-run.");
    if (flags.dryRun || hasPlanChanged) print(fingerprintLine(fingerprint));
    if (hasPlanChanged) {
      throw new ImportError("IMPORT_CONFLICT", changedPlanFault(reviewedFingerprint));
    }

    // 3. Write the changes. If the plan could not be printed, nothing is written, and the process
    //    fails because of its lost output.
    if (flags.dryRun || steps.length === 0 || isOutputLost()) return;
    await applyPlan(target, steps);
  });
}

/** Reads the users file at `path`, or from standard input. */
function readFileArgument(
  { rejectUrl }: OwnContext,
  path: string,
  unlisted: UnlistedPolicy,
): Promise<UsersFile> {
  rejectUrl("<file>", path);
  const options = { content: "users" } as const;
  if (path !== STANDARD_INPUT) return readUsersFile(readKeyFile(path, options), path, unlisted);
  const name = "standard input";
  return readUsersFile(readKeyStream(processIo().stdin(), name, options), name, unlisted);
}

/** Connects to the cluster, reads its users and roles, and runs `work` with them. */
async function withTarget<Value>(
  flags: ConnectionFlags,
  work: (target: Target) => Promise<Value>,
): Promise<Value> {
  const globals = await globalsOf(flags);
  const client = openClient(globals);
  try {
    const cluster = await readCluster(client);
    if (!cluster.isAuthEnabled) {
      note("authentication is disabled, so users and roles have no effect");
    }
    return await work({ client, options: globals.client, cluster });
  } finally {
    client.close();
  }
}

async function printPlan({ cluster, options }: Target, steps: readonly Step[]): Promise<void> {
  const heading = `Cluster ${cluster.clusterId.toString(16)} at ${options.endpoints.join(",")}`;
  const lines = steps.length === 0 ? [heading] : [heading, "", ...steps.map(stepText)];
  await writeSlowly(`${lines.join("\n")}\n\n`);
}

/** Applies the steps, and reports how many are done, also after an error or an interrupt. */
async function applyPlan({ client, cluster }: Target, steps: readonly Step[]): Promise<void> {
  const bar = openBar("Writing");
  let appliedCount = 0;
  const onApplied = (): void => {
    appliedCount++;
    bar?.show(appliedCount, steps.length);
  };
  try {
    await untilInterrupted(processIo(), (signal) =>
      applySteps(client, cluster.authRevision, steps, { onApplied, signal }),
    );
  } catch (error) {
    note(
      `${appliedCount} of ${counted(steps.length, "change")} are confirmed. Another import makes the rest`,
    );
    throw error;
  } finally {
    bar?.close();
  }
  print(`Made ${counted(steps.length, "change")}.`);
}
