/**
 * Opens the log of a running server for the Timeline of `walnut open`. A database has neither times
 * nor users, and the log has both. A member serves it only to an administrator, and etcd never
 * does.
 */
import { CodedError } from "../../../base/errors.ts";
import { RpcError } from "../../../client/errors.ts";
import type { RemoteLog } from "../../../readers/remote/remote-log.ts";
import { type ExplorerLocation, isServerLocation } from "../dependencies.ts";

export type ServerLogState =
  /** The source is no server. */
  | { readonly kind: "none" }
  | { readonly kind: "failed"; readonly problem: string }
  | { readonly kind: "open"; readonly log: RemoteLog };

/** Opens the log at its first use, and keeps the result until `forget`. */
export class ServerLog {
  readonly #location: ExplorerLocation;
  #state: Promise<ServerLogState> | undefined;

  constructor(location: ExplorerLocation) {
    this.#location = location;
  }

  state(): Promise<ServerLogState> {
    this.#state ??= this.#open();
    return this.#state;
  }

  /** Closes the log. The next use opens it again, with the entries that have come since. */
  async forget(): Promise<void> {
    const pendingState = this.#state;
    this.#state = undefined;
    // The error of an opening is ignored here, because the caller that waits for it gets it.
    const state = await pendingState?.catch(() => undefined);
    if (state?.kind === "open") await state.log.close();
  }

  async #open(): Promise<ServerLogState> {
    const openLog = isServerLocation(this.#location) ? this.#location.openLog : undefined;
    if (openLog === undefined) return { kind: "none" };
    try {
      return { kind: "open", log: await openLog() };
    } catch (error) {
      if (error instanceof CodedError) return { kind: "failed", problem: error.detail };
      if (error instanceof RpcError) return { kind: "failed", problem: error.message };
      throw error;
    }
  }
}
