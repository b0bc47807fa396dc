/**
 * The views of one source. Reads run one after another, so that memory stays bounded however many
 * pages are open; what was read is kept until `reload`.
 *
 * The views make up the page of `walnut open`. This file builds them from the modules that the
 * commands use, and `live/` builds those of a running cluster. `server.ts` serves the views, and
 * `page/` shows them in the browser.
 */
import { CodedError, describeError } from "../../base/errors.ts";
import { BufferCollector } from "../database-view/buffer-collector.ts";
import type { DatabaseFile } from "../database-view/database-file.ts";
import { RpcError } from "../../client/errors.ts";
import { SourceError } from "../inspect/source-parts.ts";
import { NoLogError } from "./timeline/no-log-error.ts";
import { DataSource } from "./data-source.ts";
import type { ExplorerDependencies, ExplorerLocation, OnProgress } from "./dependencies.ts";
import { KeyCatalog } from "./key-catalog.ts";
import { type KeysMode, readFileSizes, readKeys, readNewest } from "./keys-view.ts";
import { bytesOfId } from "./name.ts";
import { Timeline } from "./timeline/timeline.ts";
import { searchCatalog, searchRequestOf } from "./search-view.ts";
import { NO_CONNECTION } from "./undo-commands.ts";
import { type Examined, examine, verdictView } from "./verdict-view.ts";
import { readVersions } from "./versions-view.ts";
import type { AsOf, WarningsView } from "./views.ts";

/** Characters of JSON that are kept. */
const KEPT_MAX = 16 * 1024 * 1024;

/** A view with its parameters, as in its address: `keys?prefix=…`. */
export interface ViewRequest {
  readonly view: string;
  readonly parameters: URLSearchParams;
}

type Read = (onProgress: OnProgress) => Promise<unknown>;

export class Explorer {
  readonly #d: ExplorerDependencies;
  readonly #source: DataSource;
  readonly #timeline: Timeline;
  /** The JSON of views, the latest use last. */
  readonly #kept = new Map<string, string>();
  #keptLength = 0;
  #examined: Examined | undefined;
  #catalog: KeyCatalog | undefined;
  readonly #collector = new BufferCollector();
  readonly #closing = new AbortController();
  /** Ends when all reads so far have ended. */
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(d: ExplorerDependencies, source: DataSource) {
    this.#d = d;
    this.#source = source;
    this.#timeline = new Timeline(d, source, {
      directory: () => this.#directory(),
      examine: (onProgress) => this.#examine(onProgress),
    });
  }

  /**
   * @param scratch an existing folder for temporary files. The caller removes it
   * @throws SourceError if there is nothing to open
   */
  static async open(
    d: ExplorerDependencies,
    place: ExplorerLocation,
    scratch: string,
  ): Promise<Explorer> {
    return new Explorer(d, await DataSource.open(d, place, scratch));
  }

  /**
   * Returns the JSON of a view; undefined if there is no such view, or a parameter is invalid.
   *
   * @param signal ends the read when nobody waits for it any more
   * @throws CodedError if the source cannot be read
   */
  async read(
    request: ViewRequest,
    signal: AbortSignal,
    onProgress: OnProgress,
  ): Promise<string | undefined> {
    // A new page must not wait for a long read.
    if (request.view === "source") return JSON.stringify(this.#source.view);
    const name = `${request.view}?${request.parameters.toString()}`;
    const ofTimeline = this.#timeline.readOf(request.view, request.parameters);
    const work = ofTimeline ?? this.#readOf(request);
    if (work === undefined) return undefined;
    if (ofTimeline !== undefined) await this.#timeline.prepare(request.parameters, onProgress);
    return this.#inTurn(async () => {
      if (await this.#isOutdatedFor(request)) await this.#reload();
      const known = this.#kept.get(name);
      if (known !== undefined) {
        this.#kept.delete(name);
        this.#kept.set(name, known);
        return known;
      }
      signal.throwIfAborted();
      this.#source.noteRead();
      // The first read is worth finishing: every view of the log needs it.
      const isNeeded = request.view === "verdict" || request.view === "timeline";
      const json = JSON.stringify(
        await work((step, done, total) => {
          this.#closing.signal.throwIfAborted();
          if (!isNeeded) signal.throwIfAborted();
          onProgress(step, done, total);
        }),
      );
      // The timeline keeps what it has read itself.
      if (ofTimeline === undefined) this.#keep(name, json);
      this.#collector.countBytesRead(Number.MAX_SAFE_INTEGER);
      return json;
    });
  }

  /** The moment that the views show. */
  asOf(): Promise<AsOf> {
    return this.#source.asOf();
  }

  /** What every view must be read with. */
  get warnings(): WarningsView {
    return this.#d.warnings?.view ?? { version: 0, list: [] };
  }

  /** The next views show the present state of the files. */
  reload(): Promise<void> {
    return this.#inTurn(() => this.#reload());
  }

  /** Ends all reads, and closes all files. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#inTurn(() => this.#forget());
    await this.#timeline.close();
  }

  /**
   * A request for the copy of a running server can name the oldest time that it accepts, as
   * `since`.
   */
  async #isOutdatedFor({ parameters }: ViewRequest): Promise<boolean> {
    if (!this.#source.hasSnapshot) return this.#source.isReplaced();
    const { time } = await this.#source.asOf();
    return time < Number(parameters.get("since"));
  }

  async #reload(): Promise<void> {
    await this.#forget();
    await this.#d.onReload?.();
  }

  async #forget(): Promise<void> {
    this.#kept.clear();
    this.#keptLength = 0;
    this.#examined = undefined;
    await this.#timeline.forget();
    await this.#catalog?.close();
    this.#catalog = undefined;
    await this.#source.forget();
  }

  #readOf({ view, parameters }: ViewRequest): Read | undefined {
    const key = bytesOfId(parameters.get("key") ?? "");
    const number = (name: string): number | undefined => {
      const text = parameters.get(name) ?? "";
      return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
    };
    switch (view) {
      case "verdict":
        return async (onProgress) => verdictView(this.#d, await this.#examine(onProgress));
      case "keys": {
        const mode = MODES.find((each) => each === (parameters.get("mode") ?? "largest"));
        if (key === undefined || mode === undefined) return undefined;
        return (onProgress) =>
          this.#withKeys(onProgress, (catalog, database) =>
            readKeys(this.#d.wording, catalog, database, key, mode),
          );
      }
      case "value":
        if (key === undefined || key.length === 0) return undefined;
        return (onProgress) =>
          this.#withKeys(onProgress, (catalog, database) =>
            readNewest(this.#d.wording, catalog, database, key),
          );
      case "file":
        return (onProgress) => this.#file(onProgress);
      case "search": {
        const search = searchRequestOf(parameters);
        return (
          search &&
          (async (onProgress) =>
            searchCatalog(this.#d.wording, await this.#readCatalog(onProgress), search))
        );
      }
      case "versions": {
        if (key === undefined || key.length === 0) return undefined;
        const options = { skip: number("skip") ?? 0, replays: parameters.get("replay") === "1" };
        return (onProgress) => readVersions(this.#d, this.#source, key, options, onProgress);
      }
      default:
        return undefined;
    }
  }

  async #examine(onProgress: OnProgress): Promise<Examined> {
    const { path, walDir } = this.#directory();
    this.#examined ??= await examine(this.#d, path, walDir, onProgress);
    return this.#examined;
  }

  async #readCatalog(onProgress: OnProgress): Promise<KeyCatalog> {
    this.#catalog ??= await this.#source.withDatabase(onProgress, (database) =>
      KeyCatalog.read(this.#d.disk, this.#source.folder, database, (done, total) =>
        onProgress("Reading the keys", done, total),
      ),
    );
    return this.#catalog;
  }

  async #withKeys<View>(
    onProgress: OnProgress,
    read: (catalog: KeyCatalog, database: DatabaseFile) => Promise<View>,
  ): Promise<View> {
    const catalog = await this.#readCatalog(onProgress);
    return this.#source.withDatabase(onProgress, (database) => read(catalog, database));
  }

  #file(onProgress: OnProgress): Promise<unknown> {
    const { place, view } = this.#source;
    return this.#withKeys(onProgress, (catalog, database) => {
      const isStopped = view.kind === "directory" && !this.#source.isInUse;
      const server =
        "client" in place
          ? { connection: place.connection ?? NO_CONNECTION, endpoint: place.endpoint }
          : undefined;
      return readFileSizes(
        database,
        catalog,
        { server, stoppedPath: isStopped ? view.name : undefined },
        onProgress,
      );
    });
  }

  #directory(): { readonly path: string; readonly walDir: string | undefined } {
    const { place, view } = this.#source;
    if (view.kind === "archive") {
      throw new SourceError(
        "DIRECTORY_NOT_FOUND",
        `${view.name} is an archive: only a data directory has this view`,
      );
    }
    if ("client" in place || view.kind !== "directory") throw new NoLogError(view.name);
    return { path: place.path, walDir: place.walDir };
  }

  async #inTurn<Value>(work: () => Promise<Value>): Promise<Value> {
    const before = this.#turn;
    const { promise, resolve: end } = Promise.withResolvers<void>();
    this.#turn = promise;
    await before;
    try {
      return await work();
    } finally {
      end();
    }
  }

  #keep(name: string, json: string): void {
    this.#kept.set(name, json);
    this.#keptLength += json.length;
    for (const [oldest, text] of this.#kept) {
      if (this.#keptLength <= KEPT_MAX) return;
      this.#kept.delete(oldest);
      this.#keptLength -= text.length;
    }
  }
}

const MODES: readonly KeysMode[] = ["largest", "directly", "each"];

/** The message of an error that the files, the system or a server caused; undefined for a bug. */
export function messageOf(error: unknown): string | undefined {
  const isExpected = [CodedError, NoLogError, RpcError].some((kind) => error instanceof kind);
  const isOfSystem = error instanceof Error && "syscall" in error;
  return isExpected || isOfSystem ? describeError(error) : undefined;
}
