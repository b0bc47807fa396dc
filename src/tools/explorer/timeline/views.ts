/**
 * The JSON responses, called views, from which the web page of `walnut open` draws its Timeline of
 * what changed when. The page and its HTTP server both import these types.
 *
 * A request here means a client's write. It is identified by the index of its log entry. If the
 * changes come from a database alone, each revision counts as a request, and is identified by its
 * number.
 */
import type { AsOf, CommandsView, Name, OutcomeView, RequestView } from "../views.ts";

/** The requests from `from` to `to`, both included. */
export interface Range {
  readonly from: number;
  readonly to: number;
}

/**
 * Selects some of the changes in a range, which may be only a part of a request. A change must pass
 * each field that is present.
 */
export interface Filter {
  readonly prefix?: string;
  readonly user?: string;
  readonly onlyDeletes?: true;
  /** Selects the objects of this Kubernetes namespace. */
  readonly namespace?: string;
  /** Selects the requests of the mass deletion that begins with this request. */
  readonly deletion?: number;
}

/** The numbers of keys that are known to have been created, updated and deleted. */
export interface CountsView {
  readonly creates: number;
  readonly updates: number;
  /** The keys that were put, if it is not known whether they were created or updated. */
  readonly puts: number;
  readonly deletes: number;
  /** The number of requests that may have changed more keys than are counted. */
  readonly openRequests: number;
}

/** How far the reading of the source has come. */
export interface ProgressView {
  /** The current step, such as `Reading the log`. */
  readonly step: string;
  readonly done: number;
  /** 0 if the total is not known. */
  readonly total: number;
}

/** A part of the log that cannot be read. */
export interface DamageView {
  /** The entry after which the damage is shown. */
  readonly index: number;
  /** The segment and the offset, in words. */
  readonly place: string;
  readonly reason: string;
}

/** One bar of the chart. */
export interface BarView extends CountsView {
  /** The time at which the bar begins, or the revisions or entries that it covers. */
  readonly label: string;
  /** The requests in the bar; null if it has none. */
  readonly range: Range | null;
}

/** A label on the axis. */
export interface TickView {
  /** Its position, from 0 at the left end to 1 at the right end. */
  readonly at: number;
  readonly text: string;
  /** The date, if `text` is the first time of a day on the axis. Otherwise it is empty. */
  readonly date: string;
}

/** A mass deletion: many keys that one request or one job has deleted. */
export interface DeletionView {
  /** Together, `range` and `filter` select its requests in the view `range`. */
  readonly range: Range;
  readonly filter: Filter;
  /** The number of deleted keys, or 0 if it is not known. `accuracy` says how exact it is. */
  readonly keys: number;
  readonly accuracy: "exact" | "about" | "probably at least";
  /** The prefix or the namespace of the keys, in words. */
  readonly what: string;
  /** The user who sent all its requests; empty if there were several users, or none is known. */
  readonly user: string;
  /** Whether the keys were deleted because their leases expired or were revoked. */
  readonly isLeaseEnd: boolean;
  /** The time of its first request, or its first revision if there is no log. */
  readonly when: string;
}

/** The view `activity`: the chart. */
export interface ActivityView {
  /** Null once the whole source is read. Until then, each request for this view reads more. */
  readonly progress: ProgressView | null;
  /**
   * Whether the outcomes of the open requests are still being worked out. The bars then count these
   * requests, too.
   */
  readonly awaitsOutcomes: boolean;
  /** What identifies a request in this source: the index of its entry, or its revision. */
  readonly unit: "entry" | "revision";
  /** The first and the last entry or revision of the whole source, even if the chart shows less. */
  readonly first: number;
  readonly last: number;
  /** A sentence on what was read, and when. */
  readonly copy: string;
  /** The same time as a number, from which the page computes the age. */
  readonly asOf: AsOf;
  /** What the axis shows. */
  readonly axis: "time" | "revision" | "entry";
  /** Whether the axis could show times. It may show revisions nevertheless, if the page asks so. */
  readonly hasTimes: boolean;
  /** The milliseconds by which the zone of the shown times is ahead of UTC. */
  readonly zoneOffset: number;
  /** What one bar stands for, such as `Keys per 10 revisions`. */
  readonly caption: string;
  /** The sums of all bars. */
  readonly total: CountsView;
  /** All bars have the same width. */
  readonly bars: readonly BarView[];
  readonly ticks: readonly TickView[];
  /** The mass deletions that overlap the chart, the oldest first. */
  readonly deletions: readonly DeletionView[];
  /** The users by whom a filter can select. `text` is the name without invisible characters. */
  readonly users: readonly { readonly name: string; readonly text: string }[];
  /** Sentences on how exact the times and the counts are. */
  readonly notes: readonly string[];
  readonly damage: readonly DamageView[];
  /** For a running server: sentences on what its log or backup lacks, or why they cannot be read. */
  readonly warnings: readonly string[];
  /** Whether the chart shows the log or the backup of a running server. `of=db` shows its database. */
  readonly hasServer: boolean;
  /** Whether the chart shows the log of a server that may have a backup. `of=backup` shows that. */
  readonly hasBackup: boolean;
  /** Whether `db` has changes from before the beginning of the log. `of=db` shows them. */
  readonly hasOlderRevisions: boolean;
}

/** A request and what it did, without values. */
export interface ChangeView extends CountsView, OutcomeView {
  readonly index: number;
  /** The revision that the request made; null if it made none, or if that is not known. */
  readonly revision: number | null;
  /** Whether the request may have deleted more keys than `deletes` says. */
  readonly mayDeleteMore: boolean;
  /** Whether the filter leaves out some keys of the request. The counts are then without them. */
  readonly isPartial: boolean;
  /** Whether the request revokes a lease. An expiry is such a request, too. */
  readonly isLeaseEnd: boolean;
  /** The changed key, or the common prefix of several keys. A truncated key has an empty ID. */
  readonly key: Name;
  /** Whether `key` is a prefix. */
  readonly isPrefix: boolean;
  /** The time of the request; empty without a log. */
  readonly time: string;
  /** The sender, such as `by ann on member default`; empty without a log. */
  readonly by: string;
}

/** The commands that undo the selected requests. */
export interface UndoView {
  /** The range as the commands name it. */
  readonly points: Range & { readonly unit: "entry" | "revision" };
  /** The command that lists what would be put back. */
  readonly listing: string;
  /**
   * The command that writes the old values to the server that was opened. It is null for files:
   * there, `listing` writes if the user appends `--endpoints`.
   */
  readonly writing: string | null;
}

/** The view `range`: the requests that a range and a filter select. */
export interface RangeView {
  /** The number of selected requests. */
  readonly requests: number;
  readonly total: CountsView;
  /** From the first to the last selected request; null if there is none. */
  readonly span: Range | null;
  /** The time from the first request to the last; empty without a log or without requests. */
  readonly when: string;
  /** Some of the selected requests. `hasMore` says whether the list continues. */
  readonly changes: readonly ChangeView[];
  readonly hasMore: boolean;
  /** Sentences on which requests the command covers; empty if the list says all. */
  readonly scope: string;
  /** The first request of the next part, if the choice is too large for one command. */
  readonly next: number | null;
  /** Null if the selected requests changed nothing. */
  readonly undo: UndoView | null;
}

/** The view `timeline`: the files of a data directory, placed by the indexes of their entries. */
export interface TimelineView {
  /** The first and the last entry of the log. */
  readonly first: number;
  readonly last: number;
  readonly segments: readonly {
    readonly name: string;
    /** The index in the segment's name, but at least 1. */
    readonly first: number;
    readonly bytes: number;
  }[];
  /** The `.snap` files. `state` is `usable`, or a word for the reason why a file is not. */
  readonly snapshots: readonly { readonly index: number; readonly state: string }[];
  /** The consistent index of `db`; null if it cannot be read. */
  readonly db: number | null;
  readonly damage: readonly DamageView[];
}

/** The view `moment`: the point in time after the entry `index`. */
export interface PointInTimeView {
  readonly index: number;
  /** The request of that entry, and the requests around it. */
  readonly requests: readonly (RequestView & OutcomeView)[];
  /** The commands that recover this state and, if the request may have changed keys, undo it. */
  readonly ways: readonly CommandsView[];
  /** Sentences on what is uncertain or impossible. */
  readonly notes: readonly string[];
}
