/** Reads the alerts and the dashboard that the packages ship. */
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { ALERTS_FILE, DASHBOARD_FILE } from "../../../packaging/monitoring.ts";
import type { Selector } from "../../support/metrics-page.ts";

export interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly summary: string; readonly runbook_url: string };
}

export const RULES: readonly Rule[] = (
  parse(readFileSync(ALERTS_FILE, "utf8")) as { groups: { rules: Rule[] }[] }
).groups.flatMap(({ rules }) => rules);

/** The expressions of a dashboard's panels. */
export function queriesOf(dashboard = readFileSync(DASHBOARD_FILE, "utf8")): string[] {
  const { panels } = JSON.parse(dashboard) as { panels: { targets: { expr: string }[] }[] };
  return panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
}

/**
 * The series that an expression selects, without the label `job`, and without `up`: Prometheus adds
 * both.
 */
export function selectorsIn(expr: string): Selector[] {
  return Array.from(
    expr.matchAll(/(\w+)\{job="[^"]+"(?:, ([^}]*))?\}/g),
    ([, name, labels]): Selector => [name!, ...(labels?.split(", ") ?? [])],
  ).filter(([name]) => name !== "up");
}
