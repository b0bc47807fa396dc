/**
 * What the tests of `walnut import` share: the keys of a server as an object, and the printed way
 * back.
 */
import assert from "node:assert/strict";
import { HANG_MS } from "../../../src/base/test-support/until.ts";
import {
  Client,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
} from "../../../src/client/exports.ts";
import { walnut } from "../../support/binaries.ts";
import type { Server } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

/** Keys and values in Latin-1. */
export type Contents = Record<string, string>;

const EVERYTHING = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
export const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
export const text = (found: Uint8Array): string => Buffer.from(found).toString("latin1");
export const numbered = (count: number, value: string, prefix = "/app/"): Contents =>
  Object.fromEntries(
    Array.from({ length: count }, (_, n) => [prefix + String(n).padStart(4, "0"), value]),
  );

export class Store {
  readonly server: Server;
  readonly url: string;
  readonly client: Client;

  constructor(server: Server) {
    this.server = server;
    this.url = `http://${server.address}`;
    this.client = new Client({
      endpoints: [this.url],
      dialTimeoutMs: HANG_MS,
      callTimeoutMs: HANG_MS,
    });
  }

  async put(key: string, value: string, lease = 0n): Promise<number> {
    return (
      await this.client.put(PutRequest.create({ key: bytes(key), value: bytes(value), lease }))
    ).header!.revision;
  }

  async delete(key: string): Promise<void> {
    await this.client.deleteRange(DeleteRangeRequest.create({ key: bytes(key) }));
  }

  async reset(contents: Contents = {}): Promise<void> {
    await this.client.deleteRange(DeleteRangeRequest.create(EVERYTHING));
    await Promise.all(Object.entries(contents).map(([key, value]) => this.put(key, value)));
  }

  /** @param revision 0 for the newest */
  async contents(revision = 0): Promise<Contents> {
    const { kvs } = await this.client.range(RangeRequest.create({ ...EVERYTHING, revision }));
    return Object.fromEntries(kvs.map(({ key, value }) => [text(key), text(value)]));
  }

  async revision(): Promise<number> {
    return (await this.client.range(RangeRequest.create({ key: EVERYTHING.key }))).header!.revision;
  }
}

/** Runs the `undo` commands that an import has printed, as a shell would. */
export function runPrinted(
  commands: readonly string[],
  env: Record<string, string> = {},
): ReturnType<typeof run> {
  const script = commands.map((command) => command.replace(/^ *walnut /, '"$@" ')).join(" && ");
  return run("sh", ["-c", script, "sh", ...walnut().command], { env });
}

/** The same for commands that must succeed. */
export async function paste(
  commands: readonly string[],
  env: Record<string, string> = {},
): Promise<void> {
  const { code, stderr } = await runPrinted(commands, env);
  assert.equal(code, 0, stderr);
}

export const undoLines = ({ stdout }: { readonly stdout: string }): string[] =>
  stdout.match(/^ {2}walnut undo .*/gm) ?? [];
