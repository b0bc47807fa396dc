/** Examines a release for its record, and the present build for the comparison, in the same way. */
import { join } from "node:path";
import type { TestServers } from "../support/servers.js";
import type { Build } from "./build.js";
import { Interface } from "./interface.js";
import { listExports } from "./list-exports.js";
import { listServed } from "./list-served.js";
import { listSettings } from "./list-settings.js";
import { storeSample } from "./sample.js";

/** Returns the interface of a build, and leaves its sample in the subfolder `name` of `testServers`. */
export async function examine(build: Build, testServers: TestServers, name: string): Promise<Interface> {
  const found = new Interface();
  await listExports(build, testServers.folder, found);
  await listSettings(build, found);
  await listServed(build, testServers, found);
  await storeSample(build, testServers, join(testServers.folder, name), found);
  return found;
}
