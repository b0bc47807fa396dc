/**
 * Formats the versions of one key of a running server for the web page of `walnut open`, which
 * requests them as the view `key`. They come from memory, where a `KeyFollower` keeps them current
 * through a watch.
 */
import { crc32 } from "node:zlib";
import type { KeyWording } from "../../dependencies.ts";
import { nameOf, namesAbove } from "../../name.ts";
import type { UndoSource } from "../../undo-commands.ts";
import { versionView } from "../../versions-view.ts";
import type { LiveKeyView } from "../views.ts";
import type { KeyFollower } from "./key-follower.ts";
import type { KeyVersions } from "./key-versions.ts";
import type { Leases } from "./leases.ts";
import type { VersionRequests } from "./version-requests.ts";

/** The view of a key that the user may not read. */
export const DENIED_KEY_VIEW: LiveKeyView = {
  following: { state: "lost", problem: "permission denied", asOf: null },
  stamp: "",
  key: null,
  olderThan: null,
  lease: null,
};

interface KeyViewDependencies {
  readonly wording: KeyWording;
  readonly leases: Leases;
  readonly undoSource: UndoSource;
  /** Undefined if there is no way to the log. */
  readonly requests: VersionRequests | undefined;
}

/**
 * @param knownStamp identifies the versions that the page already has, like an HTTP ETag. If it is
 *   still current, the versions are not formatted and sent again.
 */
export function liveKeyView(
  { wording, leases, undoSource, requests }: KeyViewDependencies,
  { model, view: following }: KeyFollower<KeyVersions>,
  knownStamp: string | null,
): LiveKeyView {
  if (model.list === undefined) {
    // The first read of the versions has not ended yet.
    return { following, stamp: "", key: null, olderThan: null, lease: null };
  }

  // At the limit, the oldest version is not shown. It only tells what the next version has changed.
  const { versions, end } = model.list;
  const hasOlderVersions = end === "limit";
  const shownVersions = hasOlderVersions ? versions.slice(0, -1) : versions;

  const currentVersion = model.includesCurrentVersion ? versions[0] : undefined;
  const leaseId = currentVersion?.lease ?? 0n;
  const oldLeases = new Set(versions.slice(1).map(({ lease }) => lease ?? 0n));
  oldLeases.delete(0n);
  const endedLeases = new Set([...oldLeases].filter((id) => leases.lease(id).endsAt === 0));

  const revisions = shownVersions.map(({ revision }) => revision!);
  const requestViews = requests?.viewsOf(revisions, wording) ?? [];
  const notes = end === "compaction" ? ["Older versions were compacted."] : [];
  const problem = requests?.problem ?? null;
  if (problem !== null) notes.push(`Times and users need the log: ${problem}.`);

  // The stamp covers the requests, which arrive later, and what the undo commands depend on, such as
  // the member that they name.
  const requestState = [...requestViews.map((request) => request?.index), problem].join();
  const undoState = [undoSource.command({}), undoSource.isDenied, ...endedLeases].join();
  const status = {
    following,
    stamp: [versions[0]?.revision, versions.length, end, crc32(undoState + requestState)].join("-"),
    olderThan: hasOlderVersions ? shownVersions.at(-1)!.revision! : null,
    lease: leaseId === 0n ? null : leases.lease(leaseId),
  };
  if (status.stamp === knownStamp) return { ...status, key: null };

  const { key } = model.range;
  return {
    ...status,
    key: {
      key: nameOf(wording, key),
      above: namesAbove(wording, key),
      skipped: 0,
      total: shownVersions.length,
      notes,
      canReplay: false,
      versions: shownVersions.map((version, i) => ({
        ...versionView(
          key,
          { ...undoSource, endedLeases },
          version,
          versions[i + 1],
          version === currentVersion,
        ),
        request: requestViews[i] ?? null,
      })),
    },
  };
}
