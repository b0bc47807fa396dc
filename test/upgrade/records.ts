/**
 * What is kept of releases: a sample of stored data from each, and the names and examples of the
 * last one's manual.
 */
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { readManual } from "../manual/manual.ts";
import { type Step, stepsOf } from "../manual/page.ts";
import { type Script, scriptsOf } from "../manual/scripts.ts";
import { type Stage, stagesOf } from "../manual/stages.ts";
import { PROJECT } from "../support/binaries.ts";
import { type Names, shownNames } from "./names.ts";

/** Has `COMMIT.tar.xz` with what each release has stored. */
export const RECORDS = join(PROJECT, "test/upgrade/records");

/** Has the `ManualRecord` of the last release, so that its check needs no history of the repository. */
export const LAST_MANUAL = join(RECORDS, "last-manual.json");

/** What users of a release can have copied from its manual. */
export interface ManualRecord {
  readonly version: string;
  readonly names: Names;
  /** The shell's examples, by page. */
  readonly steps: Readonly<Record<string, readonly Step[]>>;
  /** The set-ups of these pages. They are recorded, because a later manual may have other pages. */
  readonly stages: readonly Stage[];
  readonly scripts: readonly Script[];
}

/** The commits of the releases that have a sample. */
export function recordedReleases(): string[] {
  return readdirSync(RECORDS)
    .filter((name) => name.endsWith(".tar.xz"))
    .map((name) => basename(name, ".tar.xz"));
}

/** Reads `LAST_MANUAL`. */
export function lastManual(): ManualRecord {
  return JSON.parse(readFileSync(LAST_MANUAL, "utf8")) as ManualRecord;
}

/** Makes the record of a checkout, which need not be built. */
export function manualRecordOf(root: string): ManualRecord {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    version: string;
  };
  const guides = [...readManual(root)].filter(([page]) => page !== "docs/reference/flags.md");
  // What a command prints for people may change in any release.
  const withoutOutput = (step: Step): Step => ({ ...step, output: undefined });
  const steps = guides.map(
    ([page, text]) => [page, stepsOf(text, page).map(withoutOutput)] as const,
  );
  const stepsByPage = Object.fromEntries(steps.filter(([, found]) => found.length > 0));
  return {
    version,
    names: shownNames(root),
    steps: stepsByPage,
    stages: stagesOf(Object.keys(stepsByPage)),
    scripts: guides.flatMap(([page, text]) => scriptsOf(text, page)),
  };
}
