/**
 * A card on the tab Cluster of `walnut open`. It shows the checkup, which is the last run of the
 * checks of `walnut doctor`: the findings, and what was not checked.
 */
import type { CheckupView, FindingView } from "../../../live/views.ts";
import { commandsSection, singleCommandSection } from "../../commands.ts";
import { element, noteParagraph, prose } from "../../dom.ts";
import { agoText } from "../../format.ts";
import { badge, card, emptyCard, type Tone } from "../parts.ts";

type Check = CheckupView["checks"][number];

/** Creates the card. The checkup is null until the first run of the checks has ended. */
export function doctorCard(checkup: CheckupView | null): HTMLElement {
  if (checkup === null) return emptyCard("Doctor", "The checks are running.");

  // `scope` is a sentence on which members were checked. It is null if all were, or none.
  const { time, findings, checks, scope } = checkup;
  const runChecks = checks.filter(({ result }) => result !== "skipped");
  const skippedNames = checks.filter(({ result }) => result === "skipped").map(({ name }) => name);
  return card(
    "Doctor",
    `checked ${agoText(time)}`,
    ...findings.map(findingBox),
    scope === null ? undefined : element("p", { class: "scope note" }, scope),
    checksDetails(runChecks, skippedNames),
    gapsDetails(checkup, skippedNames),
  );
}

/** Shows a finding with its first step. The further steps are folded, unless the first loses data. */
function findingBox({ severity, summary, steps }: FindingView, position: number): HTMLElement {
  const tone = severity === "note" ? "neutral" : severity;
  // A step that loses data is never shown without its alternatives.
  const isFirstStepHarmless = steps[0]?.loses === null;
  const visibleCount = isFirstStepHarmless ? 1 : steps.length;

  const box = element(
    "div",
    { class: `finding ${tone}`, "data-id": `finding ${position}` },
    element("p", {}, badge(tone, severity), " ", ...prose(summary)),
    ...steps.slice(0, visibleCount).map(commandsSection),
  );
  const foldedSteps = steps.slice(visibleCount).map(commandsSection);
  if (foldedSteps.length > 0) {
    box.append(element("details", {}, element("summary", {}, "Further steps"), ...foldedSteps));
  }
  return box;
}

/** Lists the checks that have run, each in the colour of its result. */
function checksDetails(runChecks: readonly Check[], skippedNames: readonly string[]): HTMLElement {
  const passedCount = runChecks.filter(({ result }) => result === "healthy").length;
  const summary = `${passedCount} of ${runChecks.length} checks passed; not run: ${skippedNames.join(", ")}`;
  return element(
    "details",
    { class: "folded", "data-id": "checks" },
    element("summary", {}, summary),
    element("ul", { class: "checks" }, ...runChecks.map(checkItem)),
  );
}

function checkItem({ name, result, seen }: Check): HTMLElement {
  const title = seen === "" ? result : `${result}: ${seen}`;
  return element("li", { class: toneOfResult(result), title }, name);
}

function toneOfResult(result: string): Tone {
  if (result === "warning" || result === "critical") return result;
  return result === "healthy" ? "good" : "neutral";
}

/** Says what could not be checked, and offers the command that also runs the expensive checks. */
function gapsDetails({ gaps, command }: CheckupView, skippedNames: readonly string[]): HTMLElement {
  const title = `This page leaves out ${skippedNames.join(" and ")}. The command checks those, too`;
  return element(
    "details",
    { class: "folded", "data-id": "gaps" },
    element("summary", {}, "What was not checked"),
    ...gaps.map((gap) => noteParagraph(gap)),
    singleCommandSection(title, command),
  );
}
