/** The backup of a running server. It has the log, with the times and users that the server's database lacks. */
import { mkdir, rm } from "node:fs/promises";
import { CodedError } from "../../../base/errors.js";
import { joinPath } from "../../../base/platform/index.js";
import { DataSource } from "../data-source.js";
import type { ExplorerDependencies, FetchedBackup, OnProgress } from "../dependencies.js";

/** `none`: the source is no server, or no backup of it is known. */
export type BackupState =
  | { readonly kind: "none" }
  | { readonly kind: "failed"; readonly problem: string }
  | ({ readonly kind: "fetched"; readonly source: DataSource } & FetchedBackup);

/** Fetches the backup at its first use, and keeps it until `forget`. */
export class ServerBackup {
  state: BackupState = { kind: "none" };
  readonly #d: ExplorerDependencies;
  readonly #server: DataSource;
  readonly #folder: string;

  constructor(d: ExplorerDependencies, server: DataSource) {
    this.#d = d;
    this.#server = server;
    this.#folder = joinPath(server.folder, "backup");
  }

  /** The backup as a source; undefined if there is none, or it cannot be read. */
  async maybeSource(onProgress: OnProgress): Promise<DataSource | undefined> {
    const { place } = this.#server;
    if (this.state.kind === "none" && "client" in place && place.fetchBackup !== undefined) {
      await this.forget(); // a fetch that nobody waited for has left files
      const path = joinPath(this.#folder, "fetched");
      await mkdir(path, { recursive: true });
      try {
        const fetched = await place.fetchBackup(path, onProgress);
        const source = await DataSource.open(this.#d, { path, name: fetched.url }, this.#folder);
        this.state = { kind: "fetched", source, ...fetched };
      } catch (error) {
        if (!(error instanceof CodedError)) throw error;
        await this.forget();
        this.state = { kind: "failed", problem: error.message };
      }
    }
    return this.state.kind === "fetched" ? this.state.source : undefined;
  }

  /** Removes the fetched files. */
  async forget(): Promise<void> {
    this.state = { kind: "none" };
    await rm(this.#folder, { recursive: true, force: true });
  }
}
