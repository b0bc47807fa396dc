/**
 * Two imports and a third writer race, and the imports are killed at random points. Whenever an
 * import succeeds, the cluster must have been equal to its source, as the server's history shows.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { type Client, CompactionRequest } from "../../../src/client/exports.ts";
import { checkResult } from "../../../src/tools/import/check-result.ts";
import { ImportError } from "../../../src/tools/import/errors.ts";
import { makePlan } from "../../../src/tools/import/make-plan.ts";
import type { SourceKeyValue } from "../../../src/tools/import/key-source.ts";
import { writePlan } from "../../../src/tools/import/write-plan.ts";
import { type ServerBinary, walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { bytes, type Contents, numbered, Store } from "./import-store.ts";

const HAS_ALL_CASES = process.env["WALNUT_CASES"] === "all";
const KEYS = ["/app/a", "/app/b", "/app/c", "/app/d"];

interface Import {
  readonly source: Contents;
  readonly prunes: boolean;
}

/** A put, or a delete if the value is null. */
type Write = readonly [key: string, value: string | null];

const anyKey = fc.constantFrom(...KEYS);
const anyValue = fc.constantFrom("1", "2");
const anyContents = fc.dictionary(anyKey, anyValue, {
  minKeys: 1,
  maxKeys: KEYS.length,
  noNullPrototype: true,
});
const anyImport = fc.record({ source: anyContents, prunes: fc.boolean() });
const anyWrite = fc.tuple(anyKey, fc.option(anyValue, { freq: 3 }));

/** An import in this process that sends each request only when it is given a turn. */
class SteppedImport {
  outcome: "running" | "succeeded" | "conflict" | "killed" = "running";
  /** The cluster's revisions when the import began and ended. */
  firstRevision = 0;
  lastRevision = 0;
  readonly job: Import;
  readonly #store: Store;
  #turn = Promise.withResolvers<void>();
  #pause = Promise.withResolvers<void>();
  #running: Promise<void> | undefined;

  constructor(store: Store, job: Import) {
    this.#store = store;
    this.job = job;
  }

  /** Lets the import send one request, and resolves when it waits for its next turn or has ended. */
  async step(): Promise<void> {
    if (this.outcome !== "running") return;
    this.#pause = Promise.withResolvers();
    this.#running ??= this.#run();
    this.#turn.resolve();
    await Promise.race([this.#pause.promise, this.#running]);
  }

  kill(): void {
    if (this.outcome === "running") this.outcome = "killed";
  }

  async #run(): Promise<void> {
    const { client: real } = this.#store;
    const client = {
      txn: (request) => this.#afterTurn(() => real.txn(request)),
      range: (request) => this.#afterTurn(() => real.range(request)),
    } as Client;
    this.firstRevision = await this.#store.revision();
    const prune = this.job.prunes ? bytes("/app/") : undefined;
    const options = { prune, limits: { operations: 1, bytes: 1e6 }, isDryRun: false };
    const source = { name: "source", batches: pairsOf(this.job.source) };
    const plan = await makePlan(
      { disk: nodePlatform().disk, directory: tmpdir() },
      client,
      source,
      options,
    );
    try {
      const revisions: number[] = [];
      await writePlan(client, plan, { onWritten: (revision) => revisions.push(revision) });
      await checkResult(client, plan, { revisions });
      this.firstRevision = revisions.at(-1) ?? this.firstRevision;
      this.lastRevision = await this.#store.revision();
      this.outcome = "succeeded";
    } catch (error) {
      if (!(error instanceof ImportError) || error.code !== "IMPORT_CONFLICT") throw error;
      this.outcome = "conflict";
    } finally {
      await plan.close();
    }
  }

  async #afterTurn<Response>(send: () => Promise<Response>): Promise<Response> {
    this.#turn = Promise.withResolvers();
    this.#pause.resolve();
    await this.#turn.promise;
    return send();
  }
}

async function* pairsOf(contents: Contents): AsyncGenerator<SourceKeyValue[]> {
  for (const key of Object.keys(contents).sort()) {
    yield [{ key: bytes(key), value: bytes(contents[key]!), lease: 0n }];
  }
}

async function assertWasEqual(
  store: Store,
  { source, prunes }: Import,
  first: number,
  last: number,
): Promise<void> {
  for (let revision = first; revision <= last; revision++) {
    const stored = Object.entries(await store.contents(revision));
    const compared = stored.filter(([key]) => (prunes ? key.startsWith("/app/") : key in source));
    if (isDeepStrictEqual(Object.fromEntries(compared), source)) return;
  }
  assert.fail(`the cluster was not equal to the source at any revision from ${first} to ${last}`);
}

export function describeRaces(
  name: string,
  binary: () => ServerBinary,
  skip: string | false = false,
): void {
  void describe(`imports that race in ${name}`, { skip }, () => {
    let servers: TestServers;
    let store: Store;

    before(async () => {
      servers = new TestServers();
      store = new Store(await servers.start(binary(), await servers.memberConfig()));
    });

    after(async () => {
      store.client.close();
      await servers.clear();
    });

    const write = ([key, value]: Write): Promise<unknown> =>
      value === null ? store.delete(key) : store.put(key, value);

    void it("an import succeeds only if the cluster was equal to its source, in any order of the requests", async () => {
      const anyIndex = fc.constantFrom(0, 1);
      const anyEvent = fc.oneof(
        { weight: 24, arbitrary: fc.record({ step: anyIndex }) },
        { weight: 3, arbitrary: fc.record({ write: anyWrite }) },
        { weight: 1, arbitrary: fc.record({ kill: anyIndex }) },
      );
      const anyEvents = fc.array(anyEvent, { minLength: 15, maxLength: 40, size: "max" });
      const outcomes = new Set<string>();
      const property = fc.property(
        anyContents,
        anyImport,
        anyImport,
        anyEvents,
        async (start, first, second, events) => {
          await store.reset(start);
          const imports = [first, second].map((job) => new SteppedImport(store, job));
          for (const event of events) {
            if ("step" in event) await imports[event.step]!.step();
            else if ("write" in event) await write(event.write);
            else imports[event.kill]!.kill();
          }
          for (const each of imports) {
            while (each.outcome === "running") await each.step();
            outcomes.add(each.outcome);
            if (each.outcome === "succeeded") {
              await assertWasEqual(store, each.job, each.firstRevision, each.lastRevision);
            }
          }
        },
      );
      await fc.assert(property, { numRuns: HAS_ALL_CASES ? 1_500 : 60 });
      assert.deepEqual([...outcomes].sort(), ["conflict", "killed", "succeeded"]);
    });

    void it("writes to other keys and a compaction before its check do not fail an import", async () => {
      for (const prunes of [false, true]) {
        await store.reset({ "/app/a": "1", "/app/b": "1" });
        const stepped = new SteppedImport(store, {
          source: { "/app/a": "1", "/app/b": "2" },
          prunes,
        });
        let isCompacted = false;
        while (stepped.outcome === "running") {
          await stepped.step();
          const revision = await store.put("/other", "");
          if (isCompacted || (await store.contents())["/app/b"] !== "2") continue;
          await store.client.compact(CompactionRequest.create({ revision }));
          isCompacted = true;
        }
        assert.deepEqual([stepped.outcome, isCompacted], ["succeeded", true]);
      }
    });

    void it("a command exits with 0 only if the cluster was equal to its file, beside commands that are killed", async () => {
      const base = numbered(40, "old");
      const anyFile = fc
        .subarray(Object.keys(base))
        .map((keys) => ({ ...base, ...Object.fromEntries(keys.map((key) => [key, "new"])) }));
      const anyCommand = fc.record({
        source: anyFile,
        prunes: fc.boolean(),
        killedAfter: fc.option(fc.nat(20), { freq: 2 }),
      });
      const anyWrites = fc.array(
        fc.tuple(fc.constantFrom("/app/0000", "/app/x", "/other"), fc.option(anyValue)),
        {
          maxLength: 2,
        },
      );
      const property = fc.property(
        anyCommand,
        anyCommand,
        anyWrites,
        async (first, second, writes) => {
          await store.reset(base);
          const firstRevision = await store.revision();
          const runs = [first, second].map(async (job, nth) => {
            const path = join(servers.folder, `race-${nth}.json`);
            writeFileSync(path, JSON.stringify(job.source));
            const flags = [
              `--endpoints=${store.url}`,
              "--max-txn-ops=1",
              "--prefix=/app/",
              ...(job.prunes ? ["--prune"] : []),
            ];
            const [node, ...words] = [...walnut().command, "import", path, ...flags];
            const child = spawn(node!, words, { stdio: ["ignore", "pipe", "ignore"] });
            const ended = once(child, "exit");
            await Promise.race([once(child.stdout, "data"), ended]);
            if (nth === 0) for (const each of writes) await write(each);
            if (job.killedAfter !== null) {
              while (
                child.exitCode === null &&
                (await store.revision()) < firstRevision + job.killedAfter
              );
              child.kill("SIGKILL");
            }
            await ended;
            if (child.exitCode === 0) {
              await assertWasEqual(store, job, firstRevision, await store.revision());
            }
          });
          await Promise.all(runs);
        },
      );
      await fc.assert(property, { numRuns: HAS_ALL_CASES ? 60 : 3 });
    });
  });
}
