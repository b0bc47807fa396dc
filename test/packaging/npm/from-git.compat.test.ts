/** An example project with the package from the repository's URL. */
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { PROJECT } from "../../support/binaries.ts";
import { npm, project } from "./example-projects.ts";

test("from the repository's URL: npm builds the package, and the tests with node:test pass", (t) => {
  // npm takes the last commit, not what has changed since.
  const folder = project(t, ["node-test"], () => `git+${pathToFileURL(PROJECT).href}`);
  npm(join(folder, "node-test"), "test");
});
