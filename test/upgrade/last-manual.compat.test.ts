/**
 * Whoever follows the manual of the last release can upgrade: what it shows still works, or the
 * changelog gives the step to take.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test, { describe } from "node:test";
import { startEtcd } from "../../src/testing/exports.ts";
import { PREVIOUS_RELEASE } from "../../src/tools/doctor/cluster/checks/versions.ts";
import { runSteps, type Step } from "../manual/page.ts";
import { compileScripts, runScript } from "../manual/scripts.ts";
import { PROJECT, skipReason } from "../support/binaries.ts";
import { offeredNames, silentRemovals } from "./names.ts";
import { lastManual, manualRecordOf } from "./records.ts";

/** An example of the last release that needs an upgrade step. */
interface BrokenExample {
  /** The page in the manual of that release, without `docs/` and `.md`. It may be gone by now. */
  readonly page: string;
  /** A part of the example. Without it, all examples of the page need the step. */
  readonly text?: string;
  /** A part of the changelog's line with the step. */
  readonly step: string;
}

const BROKEN_EXAMPLES: readonly BrokenExample[] = [
  {
    page: "recover/restore",
    text: "snapshot restore --cluster-dir /etc/walnut --to 14:02",
    step: "add the printed flags",
  },
];

const released = lastManual();
const present = manualRecordOf(PROJECT);
const changelog = readFileSync(join(PROJECT, "CHANGELOG.md"), "utf8");
const changes = changelog.slice(0, changelog.indexOf(`\n## ${released.version},`));

/** An example without its place on the page, and without the number of its release. */
const essenceOf = (example: string, version: string): string =>
  example.replaceAll(version, "VERSION").replace(/\n+/g, "\n").trim();

const presentExamples = new Set(
  [
    ...Object.values(present.steps).flatMap((steps) => steps.map(({ commands }) => commands)),
    ...present.scripts.map(({ code }) => code),
  ].map((example) => essenceOf(example, present.version)),
);

/** The tests of `test/manual/` cover the examples that the manual still has. */
const isChanged = (example: string): boolean =>
  !presentExamples.has(essenceOf(example, released.version));

const pathOf = (page: string): string => `docs/${page}.md`;

const isBroken = (path: string, example: string): boolean =>
  BROKEN_EXAMPLES.some(
    (broken) => pathOf(broken.page) === path && example.includes(broken.text ?? ""),
  );

test("the recorded manual is that of the last release", () => {
  const [, version] = /^## ([\d.]+), .*\(`[\da-f]+`\)$/m.exec(changelog) ?? [];
  assert.equal(released.version, version, "record the release, as CONTRIBUTING.md describes");
  assert.equal(PREVIOUS_RELEASE, released.version.replace(/\d+$/, "0"), "raise PREVIOUS_RELEASE");
});

test("each name that the last release's reference shows still exists, or the changelog names it", () => {
  const gone = silentRemovals(released.names, offeredNames(PROJECT), changes);
  assert.equal(
    gone.length,
    0,
    `Give the upgrade step in the changelog, with these names as code:\n${gone.join("\n")}`,
  );
});

test("a removed name counts as named only if it is code, whole or with a star", () => {
  const before = {
    flag: ["--kept", "--named", "--prose", "--part"],
    metric: ["walnut_a_total", "walnut_b_total"],
  };
  const text = "Remove `run --named=1`, --prose and `--part-size`. `walnut_a_*` are gone.";
  assert.deepEqual(silentRemovals(before, { flag: ["--kept", "--new"] }, text), [
    "flag: --prose",
    "flag: --part",
    "metric: walnut_b_total",
  ]);
});

test("the changelog has the step for each example that no longer runs", () => {
  for (const { page, text = "", step } of BROKEN_EXAMPLES) {
    const examples = [
      ...(released.steps[pathOf(page)] ?? []).map(({ commands }) => commands),
      ...released.scripts.filter((script) => script.page === pathOf(page)).map(({ code }) => code),
    ];
    assert.ok(
      examples.some((example) => example.includes(text)),
      `${page} of ${released.version} has no such example`,
    );
    assert.ok(changes.includes(step), `the changelog lacks the step for ${page}: ${step}`);
  }
});

describe(
  `the examples of ${released.version} that the manual no longer has`,
  { concurrency: 3 },
  () => {
    const scripts = released.scripts.filter(
      ({ page, code }) => isChanged(code) && !isBroken(page, code),
    );
    if (scripts.length > 0) {
      test("those in JavaScript compile, and the whole programs among them run", async (t) => {
        await compileScripts(t, scripts);
        for (const script of scripts.filter(({ code }) => /^import .* from "walnut/m.test(code))) {
          await using etcd = await startEtcd();
          await runScript(t, script, etcd.url);
        }
      });
    }

    for (const { pages, before } of released.stages) {
      const stepsOfPage = (page: string): Step[] =>
        (released.steps[page] ?? []).filter(({ commands }) => !isBroken(page, commands));
      const steps = pages.flatMap(stepsOfPage);
      // The steps before a changed one make the cluster and the files that it needs.
      const needed = steps.slice(0, steps.findLastIndex(({ commands }) => isChanged(commands)) + 1);
      if (needed.length === 0) continue;
      test(`the commands up to ${needed.at(-1)!.place} succeed`, { skip: skipReason() }, () =>
        runSteps(needed, before),
      );
    }
  },
);
