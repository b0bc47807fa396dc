import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { test } from "node:test";
import { LineWriter, NodeLog } from "../../base/platform/node/log.ts";
import { BootProgressBar, SHOWN_AFTER_MS } from "./boot-progress-bar.ts";

test("only a long phase gets a bar, and no line of the log shares its line", () => {
  let shown = "";
  let now = 0;
  const terminal = Object.assign(new Writable(), {
    isTTY: true,
    columns: 80,
    write: (text: string) => {
      shown += text;
    },
  });
  const bar = new BootProgressBar(terminal as unknown as NodeJS.WriteStream, () => now);
  const log = new NodeLog(new LineWriter({}, [terminal]));
  log.beforeEachLine(() => bar.close());

  bar.show({ phase: "keys", done: 0, total: undefined });
  now += SHOWN_AFTER_MS;
  bar.show({ phase: "log", done: 10, total: 100 });
  assert.equal(shown, "");

  now += SHOWN_AFTER_MS;
  for (const done of [50, 90]) {
    bar.show({ phase: "log", done, total: 100 });
    log.with({ done }).info("between");
  }
  const [first, one, second, another, end] = shown.split("\n");
  assert.match(first!, /Reading the log .* 50%/);
  assert.match(second!, /Reading the log .* 90%/);
  assert.deepEqual(
    [one, another].map((line) => (JSON.parse(line!) as { done: number }).done),
    [50, 90],
  );
  assert.equal(end, "");
});
