/** The verdict on a data directory, from the same functions as `walnut doctor`. */
import { judge } from "../../recovery/verdict/judge.ts";
import type { Verdict } from "../../recovery/verdict/verdict.ts";
import { readWithNearbyDirectories } from "../doctor/directory/elsewhere/find.ts";
import type { DirectoryFacts } from "../../recovery/verdict/read-directory.ts";
import { withSalvageFacts } from "../../recovery/verdict/salvage/read-salvage.ts";
import { waysOut } from "../doctor/directory/ways-out.ts";
import type { ExplorerDependencies, OnProgress } from "./dependencies.ts";
import type { VerdictView } from "./views.ts";

/** What `walnut doctor` knows of a directory. */
export interface Examined {
  readonly facts: DirectoryFacts;
  readonly verdict: Verdict;
}

/** Reads the whole directory. @throws DirectoryError */
export async function examine(
  d: ExplorerDependencies,
  path: string,
  walDir: string | undefined,
  onProgress: OnProgress,
): Promise<Examined> {
  const found = await readWithNearbyDirectories(d, path, {
    walDir,
    onProgress: (what, done, total) =>
      onProgress(what === "db" ? "Reading the keys" : "Reading the log", done, total),
  });
  const facts = await withSalvageFacts(d, found, {
    onProgress: (_, done, total) => onProgress("Reading the damaged database", done, total),
  });
  return { facts, verdict: judge(facts) };
}

export function verdictView(
  { wording }: ExplorerDependencies,
  { facts, verdict }: Examined,
): VerdictView {
  const parts = wording.verdict(facts, verdict);
  return {
    kind: verdict.kind,
    title: titleOf(facts, verdict, parts.summary),
    ...parts,
    waysOut: waysOut(facts, verdict).map(({ title, loses, commands, template }) => ({
      title,
      loses,
      commands: template ?? commands,
    })),
  };
}

function titleOf(
  facts: DirectoryFacts,
  verdict: Verdict,
  [headline = ""]: readonly string[],
): string {
  const { kind, refusal, starts, lost } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return "In use by a server";
  if (facts.signs.length > 0 && lost === null) return "Possibly damaged";
  // The page calls a directory healthy only where doctor does.
  if (kind === "healthy") return /^(Healthy|The files are sound):/.exec(headline)?.[1] ?? "Starts";
  if (kind === "repairable") return "Starts, and repairs itself";
  if (kind === "blocked") return "Cannot serve, but nothing is lost";
  let loss = "and data is lost";
  if (lost === null) loss = "but nothing is lost";
  else if (lost.entries === null) loss = "and data may be lost";
  return `${starts ? "Starts" : "Does not start"}, ${loss}`;
}
