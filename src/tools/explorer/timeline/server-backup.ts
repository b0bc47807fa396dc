/**
 * Fetches the backup of a running server for the Timeline of `walnut open`, which shows what
 * changed when. The backup has times and users even if the server does not serve its log
 * (`server-log.ts`), and it can reach further back.
 */
import { mkdir, rm } from "node:fs/promises";
import { CodedError } from "../../../base/errors.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { DataSource } from "../data-source.ts";
import {
  type ExplorerDependencies,
  type FetchBackup,
  type FetchedBackup,
  isServerLocation,
  type OnProgress,
} from "../dependencies.ts";

type BackupState =
  /** No fetch has ended yet. That stays so if the source is no server, or has no known backup. */
  | { readonly kind: "none" }
  /** The fetch is not tried again until `forget`. */
  | { readonly kind: "failed"; readonly problem: string }
  | ({ readonly kind: "fetched"; readonly source: DataSource } & FetchedBackup);

/**
 * Fetches the backup at its first use, and keeps it until `forget`. All callers share one fetch,
 * which continues even if their pages are closed.
 */
export class ServerBackup {
  readonly #dependencies: ExplorerDependencies;
  readonly #server: DataSource;
  /** Has the fetched files, and the temporary files of the views that read them. */
  readonly #directory: string;
  readonly #closing = new AbortController();

  #state: BackupState = { kind: "none" };
  #fetchInFlight: Promise<void> | undefined;
  /** The callers that wait for the fetch. Each of them gets its progress. */
  readonly #progressListeners = new Set<OnProgress>();

  constructor(dependencies: ExplorerDependencies, server: DataSource) {
    this.#dependencies = dependencies;
    this.#server = server;
    this.#directory = joinPath(server.scratchDirectory, "backup");
  }

  get state(): BackupState {
    return this.#state;
  }

  /**
   * Returns the backup as a source, after fetching it if necessary. Returns undefined if there is
   * no backup, or if it cannot be read.
   *
   * @param onProgress must not throw, since that would end the fetch for all callers
   */
  async maybeSource(onProgress: OnProgress = () => undefined): Promise<DataSource | undefined> {
    const { location } = this.#server;
    const fetchBackup = isServerLocation(location) ? location.fetchBackup : undefined;

    if (this.#state.kind === "none" && fetchBackup !== undefined) {
      onProgress("Fetching the backup", 0, 0);
      this.#progressListeners.add(onProgress);
      this.#fetchInFlight ??= this.#fetch(fetchBackup).finally(() => {
        this.#fetchInFlight = undefined;
      });
      try {
        await this.#fetchInFlight;
      } finally {
        this.#progressListeners.delete(onProgress);
      }
    }
    return this.#state.kind === "fetched" ? this.#state.source : undefined;
  }

  /** Makes the next use fetch the backup again. A fetch that is in flight counts as new enough. */
  forget(): void {
    this.#state = { kind: "none" };
  }

  /** Ends the fetch, and removes the files. */
  async close(): Promise<void> {
    this.#closing.abort();
    // The error of the fetch is ignored here, because the callers that wait for the fetch get it.
    await this.#fetchInFlight?.catch(() => undefined);
    await this.#removeFiles();
  }

  /** A `CodedError` becomes the state `failed`. Any other error is thrown. */
  async #fetch(fetchBackup: FetchBackup): Promise<void> {
    this.#closing.signal.throwIfAborted();
    await this.#removeFiles();
    const path = joinPath(this.#directory, "fetched");
    await mkdir(path, { recursive: true });

    try {
      const fetched = await fetchBackup(path, this.#reportProgress);
      const location = { path, name: fetched.url };
      const source = await DataSource.open(this.#dependencies, location, this.#directory);
      this.#state = { kind: "fetched", source, ...fetched };
    } catch (error) {
      await this.#removeFiles();
      if (!(error instanceof CodedError)) throw error;
      this.#state = { kind: "failed", problem: error.message };
    }
  }

  /** After `close` this throws, which ends the fetch. */
  readonly #reportProgress: OnProgress = (step, done, total) => {
    this.#closing.signal.throwIfAborted();
    for (const listener of this.#progressListeners) listener(step, done, total);
  };

  #removeFiles(): Promise<void> {
    return rm(this.#directory, { recursive: true, force: true });
  }
}
