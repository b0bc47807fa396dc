/**
 * The tab Timeline of `walnut open` helps a user find out when things went wrong, and how to go
 * back. It has four parts:
 *
 * - a chart of the changes over time, in which the user chooses a range of requests;
 * - the list of the requests in that range, with the fields that narrow it;
 * - a panel with the commands that undo the range;
 * - for a data directory, a section that recovers the whole database as of a point in time.
 *
 * This file fetches the data, and keeps the parts consistent with the user's choice. The choice is
 * also kept in the URL, so that it survives a reload and can be bookmarked.
 */
import type {
  ActivityView,
  DamageView,
  Filter,
  PointInTimeView,
  Range,
  RangeView,
} from "../timeline/views.ts";
import type { SourceView } from "../views.ts";
import { linkTo, type Query, searchParamsOf } from "./address.ts";
import { fetchView } from "./api.ts";
import { element, errorParagraph, link, viewTitle } from "./dom.ts";
import { showAsOf } from "./freshness.ts";
import { ChangeList } from "./timeline/change-list.ts";
import { Chart } from "./timeline/chart.ts";
import { type Choice, filterOf, maybeRangeOf, queryOfFilter } from "./timeline/choice.ts";
import { damageParagraph, filesDetails } from "./timeline/files.ts";
import { FilterForm } from "./timeline/filter-form.ts";
import { LatestRequest } from "./timeline/latest-request.ts";
import { pointInTimeContent, pointInTimeForms } from "./timeline/point-in-time.ts";
import { RangePanel } from "./timeline/range-panel.ts";
import { deletionList, totalsLegend } from "./timeline/summary.ts";
import type { ViewContext } from "./view-context.ts";

const SERVER_HISTORY_LABEL = "Changes in the server's db";

/** Whether an action scrolls its result into view. A drag must not, or its chart would move away. */
type Scrolling = "scroll" | "stay";

/**
 * Reads and shows the timeline. A large source is read in parts, and the chart grows with each
 * part.
 *
 * @param isLive Whether the source is a running server.
 */
export async function showTimeline(
  { parameters, signal, replaceContent }: ViewContext,
  isLive: boolean,
): Promise<void> {
  const page = new TimelinePage(parameters, signal);
  // `of=db` asks for the changes in the database. Without `of`, the changes come from the log.
  if (isLive && parameters.get("of") !== "db") page.offerServerHistory();
  replaceContent([page.element]);

  let activity = await page.readActivity();
  // `progress` becomes null when the whole source is read.
  while (activity.progress !== null) activity = await page.readActivity();
  await page.showChoiceOfAddress();
}

class TimelinePage {
  readonly element: HTMLElement;

  /** Aborted when the user leaves the timeline. */
  readonly #signal: AbortSignal;
  /**
   * The parameters that say what the chart shows: `of` selects the source of the changes, `axis`
   * the unit of the horizontal axis, and `first` and `last` the range to which the user has
   * zoomed.
   */
  readonly #chartQuery: Query;
  /** The user's choice. Without a range, the filter narrows the latest requests. */
  #range: Range | undefined;
  #filter: Filter;
  /** The point in time for `walnut recover`, as the parameter `index` or `time`. */
  #pointInTime: Query | undefined;
  /** What the chart shows. Undefined until the first response. */
  #activity: ActivityView | undefined;

  readonly #rangeRequest: LatestRequest;
  readonly #pointInTimeRequest: LatestRequest;

  /** Says what was read, and when. */
  readonly #sourceNote = element("p", { class: "tl-copy" });
  readonly #warnings = element("div", {});
  readonly #damage = element("div", {});
  readonly #chartHeader = element("div", { class: "tl-head" });
  readonly #chartFooter = element("div", { class: "tl-foot" });
  readonly #recoverySection = element("section", { class: "tl-recovery" });
  readonly #pointInTimePanel = element("div", { "aria-live": "polite" });

  readonly #chart = new Chart({
    chooseRange: (range) => this.#choose(range, this.#filterForAnotherRange(), "stay"),
    chooseDeletion: (choice) => this.#chooseDeletion(choice),
  });
  readonly #filterForm = new FilterForm((filter) => this.#choose(this.#range, filter, "stay"));
  readonly #changeList = new ChangeList(
    {
      readMore: (afterIndex) => void this.#readRange(afterIndex, "stay"),
      choose: (ends) => this.#choose({ ...this.#listedRange(), ...ends }, this.#filter, "stay"),
    },
    this.#filterForm.element,
  );
  readonly #rangePanel = new RangePanel({
    choose: (choice) => this.#choose(choice?.range, choice?.filter ?? {}, "stay"),
    zoomAddress: ({ from, to }) => linkTo("timeline", { ...this.#query(), first: from, last: to }),
    recover: (index) => void this.#showPointInTime({ index }, "scroll"),
  });

  /** @throws Error with a message for the user, if the range in the address is invalid. */
  constructor(parameters: URLSearchParams, signal: AbortSignal) {
    this.#signal = signal;
    this.#chartQuery = pickParameters(parameters, ["of", "axis", "first", "last"]);
    this.#range = maybeRangeOf(parameters);
    this.#filter = filterOf(parameters);
    this.#filterForm.show(this.#filter);
    if (parameters.has("index") || parameters.has("time")) {
      this.#pointInTime = pickParameters(parameters, ["index", "time"]);
    }
    this.#rangeRequest = new LatestRequest(signal);
    this.#pointInTimeRequest = new LatestRequest(signal);

    this.element = this.#assemble();
    this.#rangePanel.showWaiting();
  }

  /**
   * Links to the history in the server's own database, until the chart appears. The chart may come
   * from the server's backup. Backup storage that hangs may merely be slow, so that read waits for
   * minutes, and the user needs an alternative meanwhile.
   */
  offerServerHistory(): void {
    const serverLink = link(linkTo("timeline", { of: "db" }), SERVER_HISTORY_LABEL);
    this.#chartHeader.replaceChildren(element("p", { class: "tl-switches" }, serverLink));
  }

  /** Lets `walnut open` read the next part of the source, and draws all that is known so far. */
  async readActivity(): Promise<ActivityView> {
    const query = searchParamsOf(this.#chartQuery);
    const activity = await fetchView<ActivityView>("activity", query, this.#signal);
    this.#activity = activity;

    showAsOf(activity.asOf);
    // `copy` is a sentence on what was read, and when.
    this.#sourceNote.textContent = activity.copy;
    this.#warnings.replaceChildren(
      ...activity.warnings.map((text) => element("p", { class: "tl-warning" }, text)),
    );
    this.#showDamage(activity.damage);

    this.#chartHeader.replaceChildren(totalsLegend(activity), this.#chartLinks(activity));
    this.#chart.show(activity);
    this.#chart.select(this.#range);
    this.#filterForm.showUsers(activity.users);
    this.#chartFooter.replaceChildren(
      ...deletionList(
        activity,
        (choice) => this.#chooseDeletion(choice),
        () => this.#choose(undefined, { onlyDeletes: true }, "stay"),
      ),
      element("p", { class: "tl-notes" }, activity.notes.join(" ")),
    );
    return activity;
  }

  /**
   * Shows the range and the point in time that the address names, and offers `walnut recover` where
   * it applies. Call it when the whole source is read.
   */
  async showChoiceOfAddress(): Promise<void> {
    await this.#readRange(undefined, "stay");

    // `walnut recover` is offered only for the log of a data directory.
    const activity = this.#activity!;
    const source = await fetchView<SourceView>("source", new URLSearchParams(), this.#signal);
    if (source.kind !== "directory" || activity.unit !== "entry") return;

    this.#rangePanel.offerRecovery();
    this.#recoverySection.append(
      element("h2", {}, "Recover the whole database as of a point in time"),
      pointInTimeForms(activity, (point) => void this.#showPointInTime(point, "stay")),
      this.#pointInTimePanel,
      filesDetails(this.#signal, (damage) => this.#showDamage(damage)),
    );
    if (this.#pointInTime !== undefined) await this.#showPointInTime(this.#pointInTime, "scroll");
  }

  #assemble(): HTMLElement {
    const chartCard = element(
      "section",
      { class: "tl-card tl-activity", "aria-label": "Changes" },
      this.#chartHeader,
      this.#chart.element,
      this.#chartFooter,
    );
    const cards = [chartCard, this.#rangePanel.element, this.#changeList.element];
    return element(
      "div",
      { class: "tl" },
      element("div", { class: "tl-title" }, viewTitle(undefined, "Timeline"), this.#sourceNote),
      this.#warnings,
      this.#damage,
      element("div", { class: "tl-grid" }, ...cards),
      this.#recoverySection,
    );
  }

  /** Returns the parameters of an address that leads back to the current state of the page. */
  #query(): Query {
    const filter = queryOfFilter(this.#filter);
    return { ...this.#chartQuery, ...this.#range, ...filter, ...this.#pointInTime };
  }

  /** Writes the current state into the address, without adding an entry to the browser's history. */
  #updateAddress(): void {
    if (this.#signal.aborted) return;
    history.replaceState(undefined, "", linkTo("timeline", this.#query()));
  }

  /** Returns the range of the list: the chosen one, or else all that the chart shows. */
  #listedRange(): Range {
    const { first = this.#activity!.first, last = this.#activity!.last } = this.#chartQuery;
    return this.#range ?? { from: Number(first), to: Number(last) };
  }

  /** A filter that the user has set stays. That of a mass deletion belongs to its own range. */
  #filterForAnotherRange(): Filter {
    const { deletion, namespace } = this.#filter;
    return (deletion ?? namespace) === undefined ? this.#filter : {};
  }

  #chooseDeletion({ range, filter }: Choice): void {
    this.#choose(range, filter, "scroll");
  }

  /** Takes a new choice from any part of the page, and updates all parts. */
  #choose(range: Range | undefined, filter: Filter, scrolling: Scrolling): void {
    this.#range = range;
    this.#filter = filter;
    this.#updateAddress();
    this.#chart.select(range);
    this.#filterForm.show(filter);

    // While the source is still being read, `showChoiceOfAddress` will fetch the range at the end.
    const isSourceRead = this.#activity?.progress === null;
    if (!isSourceRead) return;
    this.#rangePanel.markOutdated();
    this.#changeList.markOutdated();
    void this.#readRange(undefined, scrolling);
  }

  /**
   * Fetches the chosen range, or the latest requests if nothing is chosen, and shows the result.
   *
   * @param afterIndex If given, only the list is continued, after the request with this index.
   */
  #readRange(afterIndex: number | undefined, scrolling: Scrolling): Promise<void> {
    const range = this.#range;
    const filter = this.#filter;
    const activity = this.#activity!;
    const { of, first, last } = this.#chartQuery;

    const show = (result: RangeView): void => {
      const isChosen = range !== undefined;
      const isContinued = afterIndex !== undefined;
      this.#changeList.show(result, { isChosen, isContinued, unit: activity.unit });
      if (isContinued) return;

      if (isChosen) this.#rangePanel.show(activity, { range, filter }, result);
      else this.#rangePanel.showHowToChoose(activity, filter, result);
      if (scrolling === "scroll") this.#rangePanel.element.scrollIntoView({ block: "nearest" });
    };
    const showError = (error: unknown): void => this.#rangePanel.showError(error);
    const ends = range ?? { from: first, to: last, latest: 1 };
    const query = { of, ...ends, ...queryOfFilter(filter), after: afterIndex };
    return this.#rangeRequest.send("range", query, show, showError);
  }

  /** Fetches and shows the commands that recover the database as of an `index` or a `time`. */
  #showPointInTime(point: Query, scrolling: Scrolling): Promise<void> {
    const show = (result: PointInTimeView): void => {
      this.#pointInTime = { index: result.index };
      this.#updateAddress();
      this.#pointInTimePanel.replaceChildren(...pointInTimeContent(result));
      if (scrolling === "scroll") this.#recoverySection.scrollIntoView({ block: "nearest" });
    };
    const showError = (error: unknown): void =>
      this.#pointInTimePanel.replaceChildren(errorParagraph(error));
    return this.#pointInTimeRequest.send("moment", point, show, showError);
  }

  #showDamage(damage: readonly DamageView[]): void {
    this.#damage.replaceChildren(...damage.map(damageParagraph));
  }

  /** Creates the links to the other ways of showing the chart. */
  #chartLinks({
    axis,
    hasTimes,
    hasOlderRevisions,
    hasServer,
    hasBackup,
  }: ActivityView): HTMLElement {
    const { of, first, last } = this.#chartQuery;
    const links = element("p", { class: "tl-switches" });
    const addLink = (text: string, query: Query): void =>
      links.append(link(linkTo("timeline", query), text));

    // Links that stay with the same source keep the chosen range, but not the point in time.
    const current = { ...this.#query(), index: undefined, time: undefined };
    const isZoomed = first !== undefined || last !== undefined;
    if (isZoomed) addLink("Zoom out", { ...current, first: undefined, last: undefined });
    if (hasTimes) {
      // On an axis of revisions, a time without writes takes no space.
      if (axis === "time") addLink("Hide pauses", { ...current, axis: "revision" });
      else addLink("Show by time", { ...current, axis: undefined });
    }

    // `hasServer` says that the chart shows the log or backup of a running server, and
    // `hasOlderRevisions` that `db` has changes from before the beginning of the log.
    if (hasServer) addLink(SERVER_HISTORY_LABEL, { of: "db" });
    else if (hasOlderRevisions) addLink("Older changes in db", { of: "db" });
    if (hasBackup) addLink("Changes in the backup", { of: "backup" });
    if (of !== undefined) addLink("Back to the log", {});
    return links;
  }
}

function pickParameters(parameters: URLSearchParams, names: readonly string[]): Query {
  return Object.fromEntries(names.map((name) => [name, parameters.get(name) ?? undefined]));
}
