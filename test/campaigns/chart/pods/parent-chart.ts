/** A chart in the operator's folder `parent`, which has nothing but one dependency. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { CHART_REFERENCE, Section } from "./manual.ts";
import type { Site } from "./site.ts";

/**
 * Writes its `Chart.yaml`. @param entry of the dependency, in YAML; default: Walnut's chart under
 * the alias `etcd`
 */
export function writeParent(
  site: Site,
  entry = new Section("Replace the dependency", CHART_REFERENCE).values,
): void {
  for (const folder of ["charts", "templates"]) {
    mkdirSync(join(site.home, "parent", folder), { recursive: true });
  }
  site.write(
    "parent/Chart.yaml",
    `apiVersion: v2\nname: parent\nversion: 1.0.0\ndependencies:\n${entry}`,
  );
}
