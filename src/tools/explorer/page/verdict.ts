/**
 * The tab Verdict of `walnut open`. It shows what `walnut doctor` concludes about a data directory:
 * whether a member can start on it, and the commands that repair it if not.
 */
import type { VerdictView } from "../views.ts";
import { commandsSection } from "./commands.ts";
import { element, prose, viewTitle } from "./dom.ts";

export function verdictPage(verdict: VerdictView): HTMLElement[] {
  const { kind, title, owner, facts, summary, waysOut } = verdict;
  const sentences = summary
    .map((sentence) => withoutTitle(sentence, title))
    .filter((sentence) => sentence !== "");

  // The kind `healthy` does not prove a passed check. A directory also has it if its `db` is
  // locked, or if its files belong to two clusters. So the doctor's own summary must begin with the
  // title.
  const hasPassed = kind === "healthy" && summary[0]?.startsWith(`${title}: `) === true;
  return [
    viewTitle(hasPassed ? `verdict ${kind} passed` : `verdict ${kind}`, title),
    ...sentences.map((sentence) => element("p", {}, ...prose(sentence))),
    ...waysOut.map(commandsSection),
    element("h2", {}, "What is in the directory"),
    factList([{ name: "belongs to", text: owner }, ...facts]),
  ];
}

/** Lists the facts. A fact without a name continues the fact before it. */
function factList(facts: VerdictView["facts"]): HTMLElement {
  const list = element("dl", {});
  for (const { name, text } of facts) {
    if (name !== "") list.append(element("dt", {}, name));
    list.append(element("dd", {}, text));
  }
  return list;
}

/**
 * Removes the title, or one of its clauses, from the beginning of a sentence. Returns an empty
 * string if the sentence says nothing else.
 */
function withoutTitle(sentence: string, title: string): string {
  const titleClauses = [title, ...title.split(/, (?:and|but) /)].map((text) => text.toLowerCase());
  const repeatsTitle = (text: string): boolean => titleClauses.includes(text.toLowerCase());
  if (repeatsTitle(sentence.replace(/\.$/, ""))) return "";

  const [, beforeColon = "", afterColon = ""] = /^([^:]+): (.*)$/s.exec(sentence) ?? [];
  if (!repeatsTitle(beforeColon)) return sentence;
  return afterColon.charAt(0).toUpperCase() + afterColon.slice(1);
}
