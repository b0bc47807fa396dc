/**
 * Tells the web page of `walnut open` whether a member can start on a data directory, and how to
 * repair the directory. The page requests this as the view `verdict`. This file calls the same
 * functions as `walnut doctor`, so the two always agree.
 */
import { judge } from "../../recovery/verdict/judge.ts";
import type { DirectoryFacts } from "../../recovery/verdict/read-directory.ts";
import { withSalvageFacts } from "../../recovery/verdict/salvage/read-salvage.ts";
import type { Verdict } from "../../recovery/verdict/verdict.ts";
import { readWithNearbyDirectories } from "../doctor/directory/elsewhere/find.ts";
import { waysOut } from "../doctor/directory/ways-out.ts";
import type { ExplorerDependencies, OnProgress, Wording } from "./dependencies.ts";
import type { VerdictView } from "./views.ts";

/** What `walnut doctor` finds in a data directory, and what it concludes. */
export interface Examination {
  readonly facts: DirectoryFacts;
  readonly verdict: Verdict;
}

/**
 * Reads the whole data directory, and judges it.
 *
 * @throws DirectoryError
 */
export async function examineDirectory(
  dependencies: ExplorerDependencies,
  path: string,
  walDir: string | undefined,
  onProgress: OnProgress,
): Promise<Examination> {
  // If files are missing, this also looks for them in the directories nearby.
  const basicFacts = await readWithNearbyDirectories(dependencies, path, {
    walDir,
    onProgress: (part, done, total) =>
      onProgress(part === "db" ? "Reading the keys" : "Reading the log", done, total),
  });
  // A salvage rebuilds a damaged `db` from its readable pages. If a salvage is needed and possible,
  // this adds its findings to the facts (`recovery/verdict/salvage/`).
  const facts = await withSalvageFacts(dependencies, basicFacts, {
    onProgress: (_, done, total) => onProgress("Reading the damaged database", done, total),
  });
  return { facts, verdict: judge(facts) };
}

export function verdictView(wording: Wording, { facts, verdict }: Examination): VerdictView {
  const report = wording.verdict(facts, verdict);
  return {
    kind: verdict.kind,
    title: verdictTitle(facts, verdict, report.summary[0] ?? ""),
    ...report,
    // A way out is one way to repair or replace the directory. It has a `template`, with
    // placeholders for the user to fill in, if the directory lacks values for exact commands.
    waysOut: waysOut(facts, verdict).map(({ title, loses, commands, template }) => ({
      title,
      loses,
      commands: template ?? commands,
    })),
  };
}

/**
 * States the verdict in a few words.
 *
 * @param headline the first line of the summary that `doctor` prints
 */
function verdictTitle(facts: DirectoryFacts, verdict: Verdict, headline: string): string {
  // `refusal` is the error with which a start fails. `lost` is what even the best repair loses: it
  // is null if no loss can be seen, and its `entries` are null if their indexes are not known.
  // `recovery/verdict/verdict.ts` explains the kinds.
  const { kind, refusal, starts, lost } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return "In use by a server";
  // `signs` lists the suspected corruption in `db`.
  if (facts.signs.length > 0 && lost === null) return "Possibly damaged";

  // The page calls a directory healthy only where `doctor` does so itself.
  if (kind === "healthy") return /^(Healthy|The files are sound):/.exec(headline)?.[1] ?? "Starts";
  if (kind === "repairable") return "Starts, and repairs itself";
  if (kind === "blocked") return "Cannot serve, but nothing is lost";

  const startText = starts ? "Starts" : "Does not start";
  if (lost === null) return `${startText}, but nothing is lost`;
  if (lost.entries === null) return `${startText}, and data may be lost`;
  return `${startText}, and data is lost`;
}
