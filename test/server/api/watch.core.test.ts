/**
 * Watches compared with etcd: the same script of requests must get the same responses, except for
 * cluster ID, member ID and term.
 *
 * Responses are compared for each watcher, because the order between watchers is not guaranteed.
 * Where releases of etcd differ, Walnut must behave like 3.5.30.
 */
import assert from "node:assert/strict";
import test, { before, type TestContext } from "node:test";
import {
  asReference,
  etcd,
  skipReason,
  underTest,
  type ServerBinary,
} from "../../support/binaries.ts";
import type { EtcdClient } from "../../support/client.ts";
import { describeMessage, type Message } from "../../support/messages.ts";
import { TestServers } from "../../support/servers.ts";
import { chooseSeed } from "../../support/random.ts";
import { eventsOf, type WatchStream } from "../../support/watch-stream.ts";
import { compareFreshWatches, describeComparison } from "../../campaigns/api/watch-differential.ts";

const skip = skipReason();
const text = (value: string): Uint8Array => Buffer.from(value, "latin1");
const FROM_KEY = Uint8Array.of(0);

/** A script of requests on a new watch stream. */
interface Script {
  readonly title: string;
  /** Set if 3.5.16 answers otherwise. */
  readonly only?: "3.5.30";
  readonly run: (s: ScriptRun) => Promise<void>;
}

/**
 * One run of a script on one server. All keys have the prefix of the script, and revisions are
 * relative to its start.
 */
class ScriptRun {
  readonly client: EtcdClient;
  readonly stream: WatchStream;
  readonly prefix: string;
  /** The store's revision when the script began. */
  readonly base: number;
  /** Lines to compare in addition to the responses. */
  readonly notes: string[] = [];
  readonly #streams: WatchStream[] = [];

  constructor(client: EtcdClient, prefix: string, base: number) {
    this.client = client;
    this.prefix = prefix;
    this.base = base;
    this.stream = client.watch();
  }

  key(name: string): Uint8Array {
    return text(this.prefix + name);
  }

  /** The range of all keys of the script. */
  get all(): Message {
    return { key: text(this.prefix), range_end: text(`${this.prefix.slice(0, -1)}0`) };
  }

  put(name: string, value: string): Promise<number> {
    return this.client.put(this.key(name), value);
  }

  async delete(name: string): Promise<void> {
    await this.client.call("DeleteRange", { key: this.key(name) });
  }

  /** Creates a watcher and waits for the response. */
  async created(request: Message, stream = this.stream): Promise<void> {
    const before = stream.answers.filter(({ created }) => created === true).length;
    stream.create(request);
    await stream.until(
      (answers) => answers.filter(({ created }) => created === true).length > before,
      "the watcher was created",
    );
  }

  open(fields?: Readonly<Record<string, string>>): WatchStream {
    const stream = this.client.watch(fields);
    this.#streams.push(stream);
    return stream;
  }

  /** All responses, by stream and watcher. */
  record(): string {
    const lines: string[] = [...this.notes];
    for (const [number, stream] of [this.stream, ...this.#streams].entries()) {
      const byWatcher = new Map<number, Message[]>();
      for (const answer of stream.answers) {
        const id = Number(answer["watch_id"] ?? 0);
        byWatcher.getOrInsert(id, []).push(answer);
      }
      for (const [id, answers] of [...byWatcher].sort(([a], [b]) => a - b)) {
        lines.push(
          `stream ${number} watcher ${id}`,
          ...answers.map((answer) => `  ${this.#answer(answer)}`),
        );
      }
    }
    return lines.join("\n");
  }

  #answer(answer: Message): string {
    const { header, events: _, compact_revision: compacted, ...rest } = answer;
    const { revision } = (header ?? {}) as Message;
    const events = eventsOf(answer).map(
      (event) => `    ${describeMessage(relative(event, this.base))}`,
    );
    const suffix = compacted === undefined ? "" : ` compacted +${Number(compacted) - this.base}`;
    const at = revision === undefined ? "none" : `+${Number(revision) - this.base}`;
    return [`@${at}${suffix} ${describeMessage(rest)}`, ...events].join("\n");
  }

  close(): void {
    for (const stream of [this.stream, ...this.#streams]) stream.close();
  }
}

/** Makes the revisions in a message relative to the start of the script. */
function relative(message: Message, base: number): Message {
  const fields = Object.entries(message).map(([name, value]) => {
    if (name.endsWith("_revision")) return [name, Number(value) - base];
    if (name === "kv" || name === "prev_kv") return [name, relative(value as Message, base)];
    return [name, value];
  });
  return Object.fromEntries(fields) as Message;
}

const SCRIPTS: readonly Script[] = [
  {
    title: "one key: puts and a delete",
    run: async (s) => {
      await s.created({ key: s.key("a") });
      await s.put("a", "1");
      await s.put("b", "1");
      await s.put("a", "2");
      await s.delete("a");
      await s.delete("a");
      await s.put("a", "3");
      await s.stream.events(4);
    },
  },
  {
    title: "ranges, a prefix, and a range without an end",
    run: async (s) => {
      await s.created({ key: s.key("b"), range_end: s.key("d") });
      await s.created({ ...s.all });
      await s.created({ key: s.key("c"), range_end: FROM_KEY });
      for (const name of ["a", "b", "c", "d", "e"]) await s.put(name, name);
      await s.stream.events(2 + 5 + 3);
    },
  },
  {
    title: "an empty key means the first key, with and without a range end",
    run: async (s) => {
      await s.created({});
      await s.created({ range_end: FROM_KEY });
      await s.created({ range_end: s.key("b") });
      await s.created({ key: FROM_KEY });
      await s.client.put("\0", "first");
      await s.put("a", "1");
      await s.put("c", "1");
      await s.stream.events(2 + 3 + 2);
    },
  },
  {
    title: "the events of a transaction arrive together and in its order",
    run: async (s) => {
      await s.put("gone", "1");
      await s.created({ ...s.all, prev_kv: true });
      const put = (name: string): Message => ({
        request_put: { key: s.key(name), value: text(name) },
      });
      const success = [put("z"), { request_delete_range: { key: s.key("gone") } }, put("a")];
      await s.client.call("Txn", { success });
      await s.client.call("Txn", {
        success: [put("a"), put("z"), { request_txn: { success: [put("m")] } }],
      });
      await s.stream.events(6);
    },
  },
  {
    title: "the events of a deleted range arrive in the order of the keys, with previous values",
    run: async (s) => {
      for (const name of ["c", "a", "b"]) await s.put(name, name);
      await s.created({ ...s.all, prev_kv: true });
      await s.client.call("DeleteRange", { ...s.all });
      await s.stream.events(3);
    },
  },
  {
    title: "past events first, then new ones",
    run: async (s) => {
      for (let i = 0; i < 5; i++) await s.put(`k${i % 2}`, String(i));
      await s.delete("k0");
      for (const start of [1, 3, 6]) {
        await s.created({ ...s.all, start_revision: s.base + start });
        await s.created({ ...s.all, start_revision: s.base + start, prev_kv: true });
      }
      await s.stream.events(2 * (6 + 4 + 1));
      await s.put("k1", "end");
      await s.stream.events(2 * (6 + 4 + 1) + 6);
    },
  },
  {
    title: "a watcher with a future start revision receives no earlier events",
    run: async (s) => {
      await s.created({ key: s.key("a"), start_revision: s.base + 3 });
      await s.created({ key: s.key("a") });
      for (let i = 1; i <= 4; i++) await s.put("a", String(i));
      await s.stream.events(4 + 2);
    },
  },
  {
    title: "filters for puts and deletes, for new and past events",
    run: async (s) => {
      await s.put("a", "1");
      await s.delete("a");
      for (const filters of [[0], [1], [0, 1], [7]]) {
        await s.created({ ...s.all, filters });
        await s.created({ ...s.all, filters, start_revision: s.base + 1 });
      }
      await s.stream.events(1 + 1 + 0 + 2);
      await s.put("a", "2");
      await s.delete("a");
      await s.stream.events(4 + 2 + 2 + 0 + 4);
    },
  },
  {
    title:
      "watch IDs chosen by server and client; one that is in use; a canceled one can be used again",
    run: async (s) => {
      for (const watch_id of [0, 5, 5, 1, 0, 0, -3]) await s.created({ key: s.key("a"), watch_id });
      s.stream.cancel(5);
      await s.stream.until(
        (answers) => answers.some(({ canceled, created }) => canceled && !created),
        "a watcher was canceled",
      );
      s.stream.cancel(99);
      await s.created({ key: s.key("a"), watch_id: 5 });
      await s.put("a", "1");
      await s.stream.events(6);
    },
  },
  {
    title: "empty ranges",
    run: async (s) => {
      await s.created({ key: s.key("b"), range_end: s.key("a") });
      await s.created({ key: s.key("b"), range_end: s.key("b") });
      await s.created({ key: s.key("b"), range_end: s.key("a"), watch_id: 4 });
      await s.created({ key: s.key("b") });
      await s.put("b", "1");
      await s.stream.events(1);
    },
  },
  {
    title:
      "a watcher at a compacted revision is created, then canceled; its ID stays in use until the client cancels it",
    run: async (s) => {
      for (let i = 1; i <= 5; i++) await s.put("a", String(i));
      await s.client.call("Compact", { revision: s.base + 4, physical: true });
      await s.created({ key: s.key("a"), start_revision: s.base + 2, watch_id: 9, prev_kv: true });
      await s.stream.until(
        (answers) => answers.some(({ compact_revision }) => compact_revision !== undefined),
        "the watcher was canceled",
      );
      await s.created({ key: s.key("a"), start_revision: s.base + 4, watch_id: 9 });
      s.stream.cancel(9);
      await s.stream.until(
        (answers) => answers.filter(({ canceled }) => canceled).length >= 3,
        "a watcher was canceled",
      );
      await s.created({ key: s.key("a"), start_revision: s.base + 4, watch_id: 9, prev_kv: true });
      await s.stream.events(2);
    },
  },
  {
    title: "compacted previous values are missing",
    run: async (s) => {
      for (let i = 1; i <= 4; i++) await s.put("a", String(i));
      await s.client.call("Compact", { revision: s.base + 2, physical: true });
      await s.created({ key: s.key("a"), start_revision: s.base + 2, prev_kv: true });
      await s.stream.events(3);
    },
  },
  {
    title: "progress on request, for all watchers of the stream; none without watchers",
    run: async (s) => {
      s.stream.requestProgress();
      await s.created({ key: s.key("a") });
      await s.created({ key: s.key("b") });
      await s.put("c", "1");
      s.stream.requestProgress();
      await s.stream.until(
        (answers) => answers.some(({ watch_id }) => watch_id === -1),
        "progress",
      );
      await s.put("a", "1");
      await s.stream.events(1);
      s.stream.requestProgress();
      await s.stream.until(
        (answers) => answers.filter(({ watch_id }) => watch_id === -1).length >= 2,
        "progress",
      );
    },
  },
  {
    title: "no progress before the first revision of a watcher",
    only: "3.5.30",
    run: async (s) => {
      await s.created({ key: s.key("a"), start_revision: s.base + 2 });
      for (const name of ["b", "a"]) {
        s.stream.requestProgress();
        // The server has then processed the request before.
        await s.created({ key: s.key("other") });
        await s.put(name, "1");
      }
      await s.stream.events(1);
      s.stream.requestProgress();
      await s.stream.until(
        (answers) => answers.some(({ watch_id }) => watch_id === -1),
        "progress",
      );
    },
  },
  {
    title: "a negative revision",
    only: "3.5.30",
    run: async (s) => {
      await s.created({ key: s.key("a"), start_revision: -1 });
      await s.created({ key: s.key("b"), range_end: s.key("a"), start_revision: -7, watch_id: 3 });
      await s.created({ key: s.key("a") });
      await s.put("a", "1");
      await s.stream.events(1);
    },
  },
  {
    title:
      "a response that is too large for one message arrives in fragments if the watcher accepts them",
    run: async (s) => {
      const value = "x".repeat(700_000);
      for (let i = 0; i < 6; i++) await s.put(`k${i}`, value);
      await s.created({ ...s.all, prev_kv: true, fragment: true });
      await s.created({ ...s.all, prev_kv: true });
      await s.client.call("DeleteRange", { ...s.all });
      await s.stream.events(12);
      // Only the sizes of the values are compared.
      for (const answer of s.stream.answers) {
        for (const event of eventsOf(answer)) {
          const previous = event["prev_kv"] as Record<string, unknown>;
          previous["value"] = `${(previous["value"] as Uint8Array).length} bytes`;
        }
      }
    },
  },
  {
    title: "empty requests are ignored; a client that has closed its side still receives events",
    run: async (s) => {
      s.stream.send({});
      await s.created({ key: s.key("a") });
      s.stream.endRequests();
      await s.put("a", "1");
      await s.stream.events(1);
    },
  },
  {
    title: "an invalid request ends the stream",
    run: async (s) => {
      s.stream.sendBytes(Uint8Array.of(0x0a, 0x05, 0x01));
      s.notes.push((await s.stream.end()).replace(/^(\d+ grpc: failed to unmarshal).*/, "$1"));
    },
  },
  {
    title: "a stream with the metadata hasleader is served if there is a leader",
    run: async (s) => {
      const stream = s.open({ hasleader: "true" });
      await s.created({ key: s.key("a") }, stream);
      await s.put("a", "1");
      await stream.events(1);
    },
  },
];

/** Runs a script on a server and returns all responses. */
async function runScript(script: Script, number: number, client: EtcdClient): Promise<string> {
  const run = new ScriptRun(client, `script-${number}/`, await client.revision());
  try {
    await script.run(run);
    return run.record();
  } finally {
    run.close();
  }
}

let binaries: readonly ServerBinary[] = [];
before(() => {
  if (skip === false) binaries = [etcd("3.5.16"), etcd("newest"), underTest()];
});

test("watches get the same responses as from etcd", { skip }, async (t: TestContext) => {
  const testServers = TestServers.for(t);
  const servers = await Promise.all(
    binaries.map(async (binary) => testServers.start(binary, await testServers.memberConfig())),
  );
  const [older, newest, tested] = servers.map(({ client }) => client) as [
    EtcdClient,
    EtcdClient,
    EtcdClient,
  ];
  for (const [number, script] of SCRIPTS.entries()) {
    await t.test(script.title, async () => {
      const records = await Promise.all(
        [newest, tested, older].map((client) => runScript(script, number, client)),
      );
      assert.ok(
        records[0]!.includes("watcher") || records[0] !== "",
        "the script has received responses",
      );
      assert.equal(records[1], records[0]);
      if (script.only === undefined) {
        assert.equal(records[2], records[0], "3.5.16 and 3.5.30 send the same responses");
      }
    });
  }
});

test(
  "progress notifications are sent at the interval of the flag",
  { skip },
  async (t: TestContext) => {
    const testServers = TestServers.for(t);
    const flags = ["--experimental-watch-progress-notify-interval", "200ms"];
    const servers = await Promise.all(
      binaries.map(async (binary) =>
        testServers.start(binary, await testServers.memberConfig(), { flags }),
      ),
    );
    const notifications = await Promise.all(
      servers.map(async ({ client }) => {
        const stream = client.watch();
        try {
          stream.create({ key: text("a"), progress_notify: true });
          stream.create({ key: text("a") });
          await stream.until(
            (answers) => answers.filter(({ created }) => created).length === 2,
            "both watchers were created",
          );
          await client.put("b", "1");
          const isProgress = (answer: Message): boolean =>
            answer["created"] === undefined && eventsOf(answer).length === 0;
          const revisionOf = ({ header }: Message): number =>
            Number((header as Message)["revision"]);
          await stream.until(
            (answers) =>
              answers.filter((answer) => isProgress(answer) && revisionOf(answer) === 2).length >=
              2,
            "two progress notifications were received",
          );
          const received = stream.answers.filter(
            (answer) => isProgress(answer) && revisionOf(answer) === 2,
          );
          return received
            .slice(0, 2)
            .map((answer) => describeMessage({ ...answer, header: undefined }));
        } finally {
          stream.close();
        }
      }),
    );
    assert.deepEqual(notifications[2], notifications[1]);
    assert.deepEqual(notifications[0], notifications[1]);
  },
);

test(
  "watchers receive the same for random writes and watch requests",
  { skip },
  async (t: TestContext) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const requests = Number(process.env["WALNUT_REQUESTS"] ?? 1_000);
    const result = await compareFreshWatches(
      { seed, requests },
      etcd("newest"),
      asReference(underTest()),
    );
    t.diagnostic(describeComparison(result));
    assert.ok(result.events > requests / 10, "watchers have received events");
    assert.ok(result.rejected > 0, "some requests were invalid");
  },
);
