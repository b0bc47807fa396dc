/**
 * Carries a store from one server to the next in a file, where `handover.ts` otherwise leaves it in
 * its directory.
 */
import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { until } from "../../src/base/test-support/until.ts";
import { etcd, type ServerBinary } from "../support/binaries.ts";
import { assertSum } from "../support/intact.ts";
import { metricsOf } from "../support/metrics-page.ts";
import { restoreFlags, type MemberConfig, type Server } from "../support/servers.ts";
import { run } from "../support/tools.ts";

/** etcd has no continuous backup, so with `backup` it saves a snapshot. */
export const CARRIERS = ["directory", "snapshot", "backup"] as const;
export type Carrier = (typeof CARRIERS)[number];

/** The file or backup that one server leaves for the next. */
export class CarryOver {
  readonly #from: ServerBinary;
  readonly #snapshot: string;
  readonly #backupUrl: string | undefined;

  /** @param folder is created */
  constructor(carrier: Exclude<Carrier, "directory">, from: ServerBinary, folder: string) {
    mkdirSync(`${folder}/backup`, { recursive: true });
    this.#from = from;
    this.#snapshot = `${folder}/snapshot.db`;
    const hasBackup = carrier === "backup" && from.family === "walnut";
    this.#backupUrl = hasBackup ? pathToFileURL(`${folder}/backup`).href : undefined;
  }

  /** For the server that is left. */
  get flags(): string[] {
    return this.#backupUrl === undefined
      ? []
      : [`--backup-url=${this.#backupUrl}`, "--backup-recipient=none"];
  }

  /** Resolves when all writes of the running server are in the file or the backup. */
  async save({ address, client }: Server): Promise<void> {
    if (this.#backupUrl === undefined) {
      return runTool(this.#from, "etcdctl", [
        "snapshot",
        "save",
        this.#snapshot,
        `--endpoints=${address}`,
      ]);
    }
    const { index } = await client.status();
    const isUploaded = async (): Promise<boolean> =>
      ((await metricsOf(address)).series.get("walnut_backup_last_index") ?? 0) >= index;
    await until(isUploaded, `the backup to have entry ${index}`, { everyMs: 100 });
  }

  /** Replaces the directory, with the next server's own tools as far as it has them. */
  async restore(to: ServerBinary, config: MemberConfig): Promise<void> {
    if (this.#backupUrl !== undefined) {
      const reader = to.family === "walnut" ? to : this.#from;
      await runTool(reader, "etcdutl", [
        "recover",
        this.#backupUrl,
        "--to=end",
        "-o",
        this.#snapshot,
      ]);
    }
    assertSum(this.#snapshot, `the snapshot from ${this.#from.name}`);
    rmSync(config.dataDir, { recursive: true });
    // The next server must have the same revisions.
    const flags = [...restoreFlags(config), "--bump-revision=0"];
    await runTool(to, "etcdutl", ["snapshot", "restore", this.#snapshot, ...flags]);
  }
}

/** Runs a command of Walnut, or of that tool of etcd. It must not even warn of a sum. */
async function runTool(
  binary: ServerBinary,
  tool: "etcdctl" | "etcdutl",
  args: readonly string[],
): Promise<void> {
  const [command, ...first] = binary.family === "walnut" ? binary.command : [etcd("newest")[tool]];
  const { code, stdout, stderr } = await run(command!, [...first, ...args]);
  const printed = `${binary.name}: ${args.join(" ")}\n${stdout}${stderr}`;
  assert.equal(code, 0, printed);
  assert.doesNotMatch(printed, /BOLT_PAGE_SUM|not the one that was written/);
}
