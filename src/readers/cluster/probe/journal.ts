/**
 * Parses the JSON page `/walnut/autopilot` for `walnut doctor`. Autopilot is the mode in which a
 * member does an operator's work by itself (docs/operate/autopilot.md). The page is its "journal":
 * its recent actions, and its "waits", which are the reasons why it cannot act.
 *
 * A member of another release may lack some fields, so a missing or malformed field is left out, or
 * gets a neutral value.
 */
import { fieldsOf, maybeJson, textOf } from "../../../base/input/json.ts";
import { maybeBrief } from "../../../server/reports/wait-brief.ts";
import type { Journal, JournalRow, JournalWait, AutopilotChoice } from "../facts.ts";

/** Returns undefined if the text is some other page, such as that of a proxy. */
export function parseJournal(text: string): Journal | undefined {
  const { name, parts, isServing, actions, waits } = fieldsOf(maybeJson(text));
  if (!Array.isArray(parts) || !Array.isArray(actions) || !Array.isArray(waits)) return undefined;
  return {
    name: textOf(name),
    parts: parts.flatMap((part) => textOf(part) ?? []),
    isServing: isServing === true,
    actions: actions.map(parseRow),
    waits: waits.map(parseWait),
  };
}

function parseRow(value: unknown): JournalRow {
  const { at, part, name, reason, situation, unreached } = fieldsOf(value);
  const { names, rest } = fieldsOf(unreached);
  const hasUnreached = typeof names === "string" && typeof rest === "string";
  return {
    at: textOf(at) ?? "",
    part: textOf(part) ?? "",
    name: textOf(name) ?? "",
    reason: textOf(reason),
    ...(typeof situation === "string" && { situation }),
    ...(hasUnreached && { unreached: { names, rest } }),
  };
}

function parseWait(value: unknown): JournalWait {
  const { needsPerson, choices, brief: briefField } = fieldsOf(value);
  const brief = maybeBrief(briefField);
  return {
    ...parseRow(value),
    needsPerson: needsPerson === true,
    ...(Array.isArray(choices) && { choices: choices.map(parseChoice) }),
    ...(brief !== undefined && { brief }),
  };
}

function parseChoice(value: unknown): AutopilotChoice {
  const { kind, command, effect, when, loses, losesNothing } = fieldsOf(value);
  const hasDetails = typeof when === "string" && typeof loses === "string";
  return {
    kind: textOf(kind) ?? "",
    command: textOf(command),
    effect: textOf(effect),
    ...(hasDetails && { when, loses }),
    ...(losesNothing === true && { losesNothing }),
  };
}
