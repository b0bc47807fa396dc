/** What autopilot waits for and what it did lately, as rows of a report. Pure. */
import { pilotName, type PilotFacts } from "../../tools/cluster-doctor/index.js";

/** Of all members together; `--json` has more. */
const ACTIONS_SHOWN = 10;

/** A title, and a sentence for each row, the newest last. Without rows it is left out. */
export interface Section {
  readonly title: string;
  readonly rows: readonly string[];
}

/** Waits for a person are findings instead. */
export function autopilotSections(pilots: readonly PilotFacts[]): Section[] {
  const rowsOf = (select: (pilot: PilotFacts) => PilotFacts["actions"]): string[] =>
    pilots
      .flatMap((pilot) => select(pilot).map((row) => ({ pilot, ...row })))
      .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
      .map(({ at, pilot, name, reason }) => {
        return `${at.replace(/\.\d+Z$/, "Z")} ${pilotName(pilot)}, ${name}${reason === null ? "" : `: ${reason}`}`;
      });
  return [
    { title: "Autopilot did lately:", rows: rowsOf(({ actions }) => actions).slice(-ACTIONS_SHOWN) },
    { title: "Autopilot waits:", rows: rowsOf(({ waits }) => waits.filter(({ needsPerson }) => !needsPerson)) },
  ].filter(({ rows }) => rows.length > 0);
}
