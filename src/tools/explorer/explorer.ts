/**
 * The explorer is the back end of `walnut open`, which shows a data directory, a snapshot, a backup
 * or a running cluster in the browser. It changes neither the files nor the keys that it shows.
 *
 * The page consists of views. A view is a JSON object (`views.ts`) that the page requests by its
 * name and parameters, such as `keys?key=…`. The parts of the module are:
 *
 * - This file reads the views that come from files, or from a copy of a server's database. It uses
 *   the same modules as the commands `doctor`, `history`, `log` and `sizes`.
 * - `timeline/` reads the views that show what changed when.
 * - `live/` keeps the views of a running cluster current, through its API.
 * - `server.ts` serves all views over HTTP, and `page/` shows them.
 *
 * A source can have gigabytes. So reads run one after another, which bounds the memory however many
 * pages are open, and their results are cached until `reload`.
 */
import { BufferCollector } from "../../readers/database/buffer-collector.ts";
import type { DatabaseFile } from "../../readers/database/database-file.ts";
import { SourceError } from "../../readers/source/source-parts.ts";
import { DataSource } from "./data-source.ts";
import {
  type ExplorerDependencies,
  type ExplorerLocation,
  isServerLocation,
  type OnProgress,
  type ViewRead,
} from "./dependencies.ts";
import { type AdviceTarget, readFileView } from "./file-view.ts";
import { KeyCatalog } from "./key-catalog.ts";
import { isKeysMode, readKeysView, readValueView } from "./keys-view.ts";
import { keyParameter, numberParameter, type ViewRequest } from "./parameters.ts";
import { searchCatalog, searchRequestOf } from "./search-view.ts";
import { NoLogError } from "./timeline/no-log-error.ts";
import { type DirectoryPaths, Timeline } from "./timeline/timeline.ts";
import { NO_CONNECTION } from "./undo-commands.ts";
import { type Examination, examineDirectory, verdictView } from "./verdict-view.ts";
import { readVersionsView } from "./versions-view.ts";
import { ViewCache } from "./view-cache.ts";
import type { AsOf, WarningsView } from "./views.ts";

/** Reads the views of one source. Close it after use. */
export class Explorer {
  readonly #dependencies: ExplorerDependencies;
  readonly #source: DataSource;
  readonly #timeline: Timeline;
  readonly #cache = new ViewCache();
  readonly #collector = new BufferCollector();
  readonly #closing = new AbortController();

  /** What `doctor` finds in the directory. The verdict and the Timeline share it. */
  #examination: Examination | undefined;
  /** The sorted list of the database's keys. All views of keys and sizes share it. */
  #catalog: KeyCatalog | undefined;

  /** Resolves when all work that has been passed to `#runExclusively` has ended. */
  #queueEnd: Promise<void> = Promise.resolve();

  private constructor(dependencies: ExplorerDependencies, source: DataSource) {
    this.#dependencies = dependencies;
    this.#source = source;
    this.#timeline = new Timeline(dependencies, source, {
      directory: () => this.#mustBeDirectory(),
      examine: (onProgress) => this.#examine(onProgress),
    });
  }

  /**
   * @param scratchDirectory an existing directory for temporary files, which the caller removes
   * @throws SourceError if there is nothing to open at the location
   */
  static async open(
    dependencies: ExplorerDependencies,
    location: ExplorerLocation,
    scratchDirectory: string,
  ): Promise<Explorer> {
    const source = await DataSource.open(dependencies, location, scratchDirectory);
    return new Explorer(dependencies, source);
  }

  /**
   * Returns the JSON of a view. Returns undefined if there is no such view, or if a parameter is
   * invalid.
   *
   * @param signal is aborted when nobody waits for the view any more
   * @throws CodedError if the source cannot be read
   */
  async read(
    request: ViewRequest,
    signal: AbortSignal,
    onProgress: OnProgress,
  ): Promise<string | undefined> {
    // This view bypasses the queue, because a new page must not wait for a long read.
    if (request.view === "source") return JSON.stringify(this.#source.view);

    const timelineRead = this.#timeline.maybeReadFor(request);
    const isOfTimeline = timelineRead !== undefined;
    const readView = timelineRead ?? this.#maybeReadFor(request);
    if (readView === undefined) return undefined;
    if (isOfTimeline) await this.#timeline.prepare(request.parameters, onProgress);

    return this.#runExclusively(async () => {
      if (await this.#isOutdatedFor(request)) await this.#reload();

      const address = `${request.view}?${request.parameters.toString()}`;
      const cachedJson = this.#cache.get(address);
      if (cachedJson !== undefined) return cachedJson;

      signal.throwIfAborted();
      this.#source.noteRead();
      const view = await readView(this.#abortableProgress(request, signal, onProgress));
      const json = JSON.stringify(view);
      // The Timeline has its own cache of what it has read.
      if (!isOfTimeline) this.#cache.add(address, json);

      // This size exceeds every threshold, so the buffers of the read are collected now.
      this.#collector.countBytesRead(Number.MAX_SAFE_INTEGER);
      return json;
    });
  }

  /** Returns the point in time that the views show. */
  asOf(): Promise<AsOf> {
    return this.#source.asOf();
  }

  /** The warnings about the source, which the page shows above every view. */
  get warnings(): WarningsView {
    return this.#dependencies.warnings?.view ?? { version: 0, list: [] };
  }

  /** Drops all caches and copies, so that the next views show the present state of the source. */
  reload(): Promise<void> {
    return this.#runExclusively(() => this.#reload());
  }

  /** Ends all reads, and closes all files. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#runExclusively(() => this.#forget());
    await this.#timeline.close();
  }

  /** Wraps `onProgress` so that it throws, and thereby ends the read, once the read is unwanted. */
  #abortableProgress(
    { view }: ViewRequest,
    signal: AbortSignal,
    onProgress: OnProgress,
  ): OnProgress {
    // These reads are finished even if their page has left, because every view of the log needs
    // their results.
    const isWorthFinishing = view === "verdict" || view === "timeline";
    return (step, done, total) => {
      this.#closing.signal.throwIfAborted();
      if (!isWorthFinishing) signal.throwIfAborted();
      onProgress(step, done, total);
    };
  }

  /**
   * Returns whether the caches are too old for a request. That is the case if a snapshot file has
   * been replaced, or if the copy of a running server is older than the parameter `since`. That
   * parameter is in milliseconds since 1970. If it is missing, it counts as 0, so any copy will
   * do.
   */
  async #isOutdatedFor({ parameters }: ViewRequest): Promise<boolean> {
    if (!this.#source.hasServerSnapshot) return this.#source.isReplaced();
    const { time } = await this.#source.asOf();
    return time < Number(parameters.get("since"));
  }

  async #reload(): Promise<void> {
    await this.#forget();
    await this.#dependencies.onReload?.();
  }

  async #forget(): Promise<void> {
    this.#cache.clear();
    this.#examination = undefined;
    await this.#timeline.forget();
    await this.#catalog?.close();
    this.#catalog = undefined;
    await this.#source.forget();
  }

  /**
   * Returns the function that reads a view. Returns undefined if there is no such view, or if a
   * parameter is invalid.
   */
  #maybeReadFor({ view, parameters }: ViewRequest): ViewRead | undefined {
    const dependencies = this.#dependencies;
    const { wording } = dependencies;
    const key = keyParameter(parameters, "key");

    switch (view) {
      case "verdict":
        return async (onProgress) => verdictView(wording, await this.#examine(onProgress));

      case "keys": {
        const mode = parameters.get("mode") ?? "largest";
        if (key === undefined || !isKeysMode(mode)) return undefined;
        return (onProgress) =>
          this.#withCatalogAndDatabase(onProgress, (catalog, database) =>
            readKeysView(wording, catalog, database, key, mode),
          );
      }

      case "value":
        if (key === undefined || key.length === 0) return undefined;
        return (onProgress) =>
          this.#withCatalogAndDatabase(onProgress, (catalog, database) =>
            readValueView(wording, catalog, database, key),
          );

      case "file":
        return (onProgress) =>
          this.#withCatalogAndDatabase(onProgress, (catalog, database) =>
            readFileView(database, catalog, this.#adviceTarget(), onProgress),
          );

      case "search": {
        const search = searchRequestOf(parameters);
        if (search === undefined) return undefined;
        return async (onProgress) =>
          searchCatalog(wording, await this.#readCatalog(onProgress), search);
      }

      case "versions": {
        if (key === undefined || key.length === 0) return undefined;
        const options = {
          skip: numberParameter(parameters, "skip") ?? 0,
          mayReplay: parameters.get("replay") === "1",
        };
        return (onProgress) =>
          readVersionsView(dependencies, this.#source, key, options, onProgress);
      }

      default:
        return undefined;
    }
  }

  async #examine(onProgress: OnProgress): Promise<Examination> {
    const { path, walDir } = this.#mustBeDirectory();
    this.#examination ??= await examineDirectory(this.#dependencies, path, walDir, onProgress);
    return this.#examination;
  }

  async #readCatalog(onProgress: OnProgress): Promise<KeyCatalog> {
    const { disk } = this.#dependencies;
    this.#catalog ??= await this.#source.withDatabase(onProgress, (database) =>
      KeyCatalog.read(disk, this.#source.scratchDirectory, database, (done, total) =>
        onProgress("Reading the keys", done, total),
      ),
    );
    return this.#catalog;
  }

  async #withCatalogAndDatabase<View>(
    onProgress: OnProgress,
    read: (catalog: KeyCatalog, database: DatabaseFile) => Promise<View>,
  ): Promise<View> {
    const catalog = await this.#readCatalog(onProgress);
    return this.#source.withDatabase(onProgress, (database) => read(catalog, database));
  }

  #adviceTarget(): AdviceTarget {
    const { location, view, isInUse } = this.#source;
    if (isServerLocation(location)) {
      const { connection = NO_CONNECTION, endpoint } = location;
      return { server: { connection, endpoint }, stoppedPath: undefined };
    }
    const isStoppedMember = view.kind === "directory" && !isInUse;
    return { server: undefined, stoppedPath: isStoppedMember ? view.name : undefined };
  }

  /**
   * Returns the paths of the data directory.
   *
   * @throws SourceError for an archive, and NoLogError for a database file or a server
   */
  #mustBeDirectory(): DirectoryPaths {
    const { location, view } = this.#source;
    if (view.kind === "archive") {
      throw new SourceError(
        "DIRECTORY_NOT_FOUND",
        `${view.name} is an archive: only a data directory has this view`,
      );
    }
    if (isServerLocation(location) || view.kind !== "directory") throw new NoLogError(view.name);
    return { path: location.path, walDir: location.walDir };
  }

  /** Runs `work` after all earlier work has ended, whether that has succeeded or failed. */
  async #runExclusively<Value>(work: () => Promise<Value>): Promise<Value> {
    const earlierWork = this.#queueEnd;
    const ended = Promise.withResolvers<void>();
    this.#queueEnd = ended.promise;

    await earlierWork;
    try {
      return await work();
    } finally {
      ended.resolve();
    }
  }
}
