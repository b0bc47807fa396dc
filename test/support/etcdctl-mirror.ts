/**
 * Keeps a copy of all keys as most programs do, with etcd's own Go client: it reads them, watches
 * from there, and reads them again only when the watch ends as compacted. Walnut's client would not
 * do for this, because it notices a restore by itself.
 */
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { etcd } from "./binaries.ts";
import { endOfLog, Running } from "./running.ts";
import { run } from "./tools.ts";

interface KeyValue {
  readonly key: string;
  readonly value: string;
}

export interface Listing {
  readonly revision: number;
  readonly keys: Map<string, string>;
}

const decode = (base64: string): string => Buffer.from(base64, "base64").toString();
const entryOf = ({ key, value }: KeyValue): [string, string] => [decode(key), decode(value)];

/** Reads all keys. Returns undefined if no member responds. */
export async function maybeListKeys(endpoints: string): Promise<Listing | undefined> {
  const flags = [`--endpoints=${endpoints}`, "--write-out=json"];
  const { code, stdout } = await run(etcd("newest").etcdctl, [...flags, "get", "", "--prefix"]);
  if (code !== 0) return undefined;
  const { header, kvs = [] } = JSON.parse(stdout) as {
    readonly header: { readonly revision: number };
    readonly kvs?: readonly KeyValue[];
  };
  return { revision: header.revision, keys: new Map(kvs.map(entryOf)) };
}

/** It follows only puts, so the test must delete no keys. */
export class EtcdctlMirror implements AsyncDisposable {
  keys = new Map<string, string>();
  readonly #following: Promise<void>;
  #watch: Running | undefined;
  #isStopped = false;

  constructor(endpoints: string) {
    this.#following = this.#follow(endpoints);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#watch?.end();
    await this.#following;
  }

  async #follow(endpoints: string): Promise<void> {
    while (!this.#isStopped) {
      const listing = await maybeListKeys(endpoints);
      if (listing === undefined || this.#isStopped) continue;
      this.keys = listing.keys;

      const flags = [
        `--endpoints=${endpoints}`,
        "--write-out=json",
        `--rev=${listing.revision + 1}`,
      ];
      const watch = new Running([etcd("newest").etcdctl, ...flags, "watch", "", "--prefix"]);
      this.#watch = watch;
      createInterface({ input: watch.child.stdout! }).on("line", (line) => this.#apply(line));
      await watch.exited;
      if (!this.#isStopped) assert.match(endOfLog(watch.log), /has been compacted/);
    }
  }

  #apply(line: string): void {
    const { Events: events } = JSON.parse(line) as {
      readonly Events: readonly { readonly kv: KeyValue }[] | null;
    };
    for (const { kv } of events ?? []) this.keys.set(...entryOf(kv));
  }
}
