/**
 * `walnut diff` shows where two sources differ. It has two comparisons, and this file chooses one:
 *
 * - Two databases that may share a history, such as two members or a member and a backup, are
 *   compared with their revisions and their histories (`databases.ts`).
 * - Files, and unrelated clusters, are compared only by their values (`values.ts`).
 *
 * The exit codes are those of Unix `diff`: 0 for no difference, 1 for differences, 2 for a failure.
 */
import { CodedError, describeError } from "../../../../base/errors.ts";
import { RpcError } from "../../../../client/errors.ts";
import { UnreachableError } from "../../../../client/unreachable.ts";
import { checkEmptyDiffSource, type EmptySource } from "../../empty-source.ts";
import type { OwnContext } from "../../../../cli/command/command.ts";
import { type Clients, clientsOf } from "../../../../cli/connection/client-flags.ts";
import { clusterPrefixOf, withSourceList } from "../source-list.ts";
import { note } from "../../../../cli/print/print.ts";
import { type AnySource, hasDatabase, withKeys } from "../any-source.ts";
import { withDamageNotes, type ReadingPlatform } from "../../../../cli/sources/damage-notes.ts";
import { checkDatabaseFlags, type DatabaseFlags } from "../../../../cli/sources/backup-flags.ts";
import { withKeyLocation } from "../../../../cli/sources/key-location.ts";
import { diffDatabaseSources } from "./databases.ts";
import { EXIT_FAILED } from "./outcome.ts";
import { type Sides, sidesOf } from "./sides.ts";
import { diffValues, type ValueFlags } from "./values.ts";

interface DiffFlags extends DatabaseFlags, ValueFlags {
  readonly endpoints?: string;
  readonly clusterDir?: string;
  /** Whether to compare only the values, even of two databases. */
  readonly values: boolean;
}

export async function diff(
  context: OwnContext,
  words: string[],
  flags: DiffFlags,
): Promise<number> {
  const sides = await sidesOf(context, words, flags);
  return withDamageNotes(context.platform, EXIT_FAILED, (reading) =>
    diffSides(reading, sides, flags),
  );
}

/** Runs the comparison that fits the sides, and returns the exit code. */
async function diffSides(
  platform: ReadingPlatform,
  sides: Sides,
  flags: DiffFlags,
): Promise<number> {
  const sources = [...sides.a.map(({ source }) => source), sides.b];
  let clients: Clients | undefined;
  try {
    checkDatabaseFlags(sources.filter(hasDatabase), flags);
    if (sources.some(({ kind }) => kind === "server")) {
      clients = await clientsOf({ ...flags, endpoints: undefined });
    }

    const left = sides.a[0]!.source;
    const right = sides.b;
    const wantsValues = flags.values || flags.destPrefix !== undefined || sides.a.length > 1;
    if (wantsValues || !hasDatabase(left) || !hasDatabase(right)) {
      return await diffSourceValues(platform, sides, clients, flags);
    }
    // Asking two servers for their cluster IDs avoids copying both databases.
    if (await areServersOfDifferentClusters(sources, clients)) {
      return await diffSourceValues(platform, sides, clients, flags);
    }
    return await withKeyLocation(platform, left, flags, clients, (first) =>
      withKeyLocation(platform, right, flagsForSideB(left, flags), clients, (second) =>
        diffDatabaseSources(platform, [left, right], [first, second], flags),
      ),
    );
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    note(describeError(error));
    return EXIT_FAILED;
  } finally {
    clients?.close();
  }
}

/**
 * Returns the flags for side b, given the source of side a. If that source is a backup, `--to`
 * applies only to it, so that a backup can be compared with its own past.
 */
function flagsForSideB(sourceA: AnySource, flags: DatabaseFlags): DatabaseFlags {
  return sourceA.kind === "backup" ? { ...flags, to: undefined } : flags;
}

/** Whether all sources are running servers, and they report different cluster IDs. */
async function areServersOfDifferentClusters(
  sources: readonly AnySource[],
  clients: Clients | undefined,
): Promise<boolean> {
  if (sources.some(({ kind }) => kind !== "server")) return false;

  const clusterIds = new Set<bigint | undefined>();
  for (const { given } of sources) {
    try {
      const { header } = await clients!.open(given).memberList(false);
      clusterIds.add(header?.clusterId);
    } catch (error) {
      if (!(error instanceof RpcError) || error instanceof UnreachableError) throw error;
      // A learner rejects this call. Its database will show whether the clusters are related.
      return false;
    }
  }
  return clusterIds.size > 1;
}

/** Opens both sides as streams of key-values, and compares only their values. */
function diffSourceValues(
  platform: ReadingPlatform,
  { a, b }: Sides,
  clients: Clients | undefined,
  flags: DiffFlags,
): Promise<number> {
  const onEmpty = (empty: EmptySource): void => checkEmptyDiffSource(empty, a.length);
  const backupOrFirst = a.find(({ source }) => source.kind === "backup") ?? a[0]!;
  const optionsOfB = {
    flags: flagsForSideB(backupOrFirst.source, flags),
    clients,
    prefix: Buffer.from(clusterPrefixOf(flags)),
  };
  return withSourceList(platform, a, { flags, clientsFor: () => clients, onEmpty }, (left) =>
    withKeys(platform, b, optionsOfB, (right) => diffValues(left, right, flags)),
  );
}
