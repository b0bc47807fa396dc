/**
 * A member records events such as stalls and elections in its data directory. So `walnut doctor
 * DIRECTORY` can show what has happened before the member stopped.
 */
import {
  type Incident,
  incidentsOf,
  REPORTED_MS,
} from "../../../server/reports/incidents/incidents.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { ExaminedDirectory } from "../../../recovery/verdict/clusters.ts";
import { maybeReadEvents } from "../../../server/member/incidents/events-file.ts";
import { incidentLines } from "./report-parts.ts";

/**
 * Returns the incidents of the last hour that the members of one cluster have recorded. That hour
 * ends with the newest record. The members' clocks are assumed to agree.
 */
export async function readIncidents(
  disk: Disk,
  members: readonly ExaminedDirectory[],
): Promise<Incident[]> {
  const files = await Promise.all(members.map(({ facts }) => maybeReadEvents(disk, facts.layout)));
  const records = files.filter((record) => record !== undefined);
  const newestTime = Math.max(...records.map(({ now }) => now));
  return incidentsOf(records, newestTime - REPORTED_MS);
}

/**
 * Returns an empty line, a title and the incidents. Returns no lines if the members have only
 * started and stopped in an orderly way.
 */
export function recordedIncidentLines(incidents: readonly Incident[]): string[] {
  if (incidents.every(isRoutine)) return [];
  const day = new Date(incidents.at(-1)!.time).toISOString().slice(0, 10);
  const title = `The last hour on record, ending on ${day} (UTC):`;
  return ["", ...incidentLines(title, incidents, Infinity)];
}

function isRoutine({ kind, cause }: Incident): boolean {
  return (kind === "start" || kind === "stop") && cause === null;
}
