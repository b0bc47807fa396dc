/** The server of the page, for tests of its views. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { quoteBytes } from "../../../base/go/go-quote.ts";
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { HANG_MS } from "../../../base/test-support/until.ts";
import type { ExplorerLocation } from "../dependencies.ts";
import { Explorer } from "../explorer.ts";
import type { LiveCluster } from "../live/live-cluster.ts";
import { type ExplorerServer, serveExplorer } from "../server.ts";
import type { ResponseLine } from "../views.ts";
import { CREDENTIAL } from "./sample-keys.ts";

/** A server for the views, and everything that it has answered. */
export class Fixture {
  readonly server: ExplorerServer;
  readonly answers: string[] = [];
  readonly #explorer: Explorer;

  private constructor(explorer: Explorer, server: ExplorerServer) {
    this.#explorer = explorer;
    this.server = server;
  }

  /** With the live views, too. Close `live` after the fixture. */
  static async open(
    location: ExplorerLocation,
    scratch: string,
    live?: LiveCluster,
  ): Promise<Fixture> {
    const wording = {
      time: {
        local: (ms: number): string => new Date(ms).toISOString().slice(0, 19).replace("T", " "),
        iso: (ms: number): string => new Date(ms).toISOString(),
      },
      key: (key: Uint8Array): string => quoteBytes(key).slice(1, -1),
      verdict: (): { owner: string; facts: []; summary: [] } => ({
        owner: "",
        facts: [],
        summary: [],
      }),
    };
    mkdirSync(scratch);
    const platform = nodePlatform({ log: { level: "error" } });
    const explorer = await Explorer.open(
      { ...platform, wording, previewMs: HANG_MS },
      location,
      scratch,
    );
    const server = await serveExplorer(
      explorer,
      0,
      (error) => {
        throw error;
      },
      live,
    );
    return new Fixture(explorer, server);
  }

  async get<View>(path: string): Promise<View> {
    const response = await fetch(`${this.server.url}api/${path}`);
    const text = await response.text();
    this.answers.push(text);
    assert.equal(response.status, 200, `${path}: ${text}`);
    const last = JSON.parse(text.trimEnd().split("\n").at(-1)!) as ResponseLine<View>;
    assert.equal(last.kind, "result", `${path}: ${text.slice(0, 500)}`);
    return last.result;
  }

  async close(): Promise<void> {
    await this.server.close();
    await this.#explorer.close();
    for (const answer of this.answers) {
      assert.ok(!answer.includes(CREDENTIAL), "credentials are masked");
    }
  }
}
