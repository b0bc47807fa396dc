/** What the applications of the campaign share: the cluster, their programs, and their processes. */
import { join } from "node:path";
import { HANG_MS, until } from "../../../../src/base/test-support/until.ts";
import type { Etcd } from "../../../../src/client/exports.ts";
import { PROJECT } from "../../../support/binaries.ts";
import { Running } from "../../../support/running.ts";
import type { SecureSite } from "../../../support/secure-site.ts";

/** `scripts/install/applications.sh` fills this folder. */
export const PROGRAMS = join(PROJECT, ".cache", "applications");

export type Suite = "bookworm" | "sid";

/** The variables with which a program of this Debian suite finds its libraries. */
export function debianVariables(suite: Suite): Record<string, string> {
  const machine = process.arch === "arm64" ? "aarch64" : "x86_64";
  return {
    PYTHONPATH: [suite, "bookworm"]
      .map((each) => join(PROGRAMS, each, "usr/lib/python3/dist-packages"))
      .join(":"),
    LD_LIBRARY_PATH: join(PROGRAMS, "bookworm", `usr/lib/${machine}-linux-gnu`),
  };
}

/** A running application. */
export interface Application {
  /**
   * Changes something in the store, once. Resolves to a check whether the application shows that
   * change.
   */
  change(round: number): Promise<() => Promise<boolean>>;
  /** Throws if the application has lost what it must keep, such as a lock. */
  check?(): Promise<void>;
}

/** One application's view of the campaign. */
export class Stage {
  /** Of the application, of its user, and of the folder with its files. */
  readonly name: string;
  readonly site: SecureSite;
  /** A client with root's rights. */
  readonly store: Etcd;
  /** The output of each process. */
  readonly logs: (readonly string[])[] = [];
  /** Called in order at the end. */
  readonly cleanups: (() => unknown)[] = [];

  constructor(name: string, site: SecureSite, store: Etcd) {
    this.name = name;
    this.site = site;
    this.store = store;
  }

  path(file: string): string {
    return this.site.path(this.name, file);
  }

  /** Writes a key, also while the leader changes. */
  async put(key: string | Uint8Array, value: string | Uint8Array): Promise<void> {
    await this.store.bytes.put(key, Buffer.from(value), { idempotent: true, timeoutMs: HANG_MS });
  }

  /** Runs `walnut certificate` with these flags, and returns the paths of the files. */
  async certificate(flags: string): Promise<Record<"ca" | "cert" | "key", string>> {
    await this.site.must(`walnut certificate ${this.name} --cluster-dir prod ${flags}`);
    return { ca: this.path("ca.pem"), cert: this.path("cert.pem"), key: this.path("key.pem") };
  }

  /** Starts a process in the application's folder, and returns its output. */
  launch(command: readonly string[], env: Record<string, string> = {}): readonly string[] {
    const running = new Running(command, { ...env, HOME: this.path("") }, this.path(""));
    this.logs.push(running.log);
    this.cleanups.push(() => running.end());
    return running.log;
  }

  /**
   * Waits for a condition. A check that throws counts as not yet true, and the last error is
   * reported.
   */
  until<Found>(what: string, check: () => Promise<Found | false | undefined>): Promise<Found> {
    let lastError = "none";
    const attempt = (): Promise<Found | false | undefined> =>
      check().catch((error: unknown) => {
        lastError = String(error);
        return undefined;
      });
    return until(attempt, () => `${what}; last error: ${lastError}`, { everyMs: 300 });
  }
}

/** Sends a request, and returns the body of the response. @throws unless it succeeds */
export async function request(url: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(HANG_MS) });
  const body = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${body}`);
  return body;
}
