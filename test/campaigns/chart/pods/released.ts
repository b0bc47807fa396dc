/**
 * The chart and the image of the release from which the scenarios upgrade. They are built once, and
 * kept in `.cache`.
 */
import { copyFileSync, cpSync, existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { Build, mustRun } from "../../../upgrade/build.ts";
import { PROJECT } from "../../../support/binaries.ts";

const COMMIT = "8d4faf13";
const FOLDER = join(PROJECT, ".cache", `release-${COMMIT}`);

/** The files exist after `buildReleased`. */
export const RELEASED = {
  version: "0.9.0",
  chart: join(FOLDER, "chart"),
  image: join(FOLDER, "image.tar"),
} as const;

/** Needs the npm registry, so it cannot run on the node. */
export async function buildReleased(scratch: string): Promise<void> {
  if (existsSync(RELEASED.image)) return;
  const { root } = await Build.ofCommit(COMMIT, scratch);
  const epoch = await mustRun(
    PROJECT,
    "git",
    "log",
    "-1",
    "--no-show-signature",
    "--format=%ct",
    COMMIT,
  );
  await mustRun(root, "env", `SOURCE_DATE_EPOCH=${epoch.trim()}`, "node", "dist/packaging/main.js");
  cpSync(join(root, "packaging/chart/walnut"), RELEASED.chart, { recursive: true });
  copyFileSync(
    join(root, `dist/release/walnut-${RELEASED.version}-image.tar`),
    `${RELEASED.image}.part`,
  );
  renameSync(`${RELEASED.image}.part`, RELEASED.image);
}
