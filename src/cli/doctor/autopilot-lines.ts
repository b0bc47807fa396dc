/** What autopilot waits for and what it did lately, as rows of a report. Pure. */
import { actionSentence, pilotName, type PilotFacts, waitSentence } from "../../tools/doctor/cluster/index.js";

/** Of all members together; `--json` has more. */
const ACTIONS_SHOWN = 10;

/** A title, and a sentence for each row, the newest last. Without rows it is left out. */
export interface Section {
  readonly title: string;
  readonly rows: readonly string[];
}

/** Waits for a person are findings instead. */
export function autopilotSections(pilots: readonly PilotFacts[]): Section[] {
  const rowsOf = (sentenceOf: typeof actionSentence, select: (pilot: PilotFacts) => PilotFacts["actions"]): string[] =>
    pilots
      .flatMap((pilot) => select(pilot).map((row) => ({ pilot, ...row })))
      .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
      .map(({ at, pilot, ...row }) => {
        const { lead, rest } = sentenceOf(pilotName(pilot), row);
        return `${at.replace(/\.\d+Z$/, "Z")} ${lead}${rest}`;
      });
  return [
    { title: "Autopilot did lately:", rows: rowsOf(actionSentence, ({ actions }) => actions).slice(-ACTIONS_SHOWN) },
    {
      title: "Autopilot waits:",
      rows: rowsOf(waitSentence, ({ waits }) => waits.filter(({ needsPerson }) => !needsPerson)),
    },
  ].filter(({ rows }) => rows.length > 0);
}
