/**
 * Lets the package load the client's code only when a program first uses `walnut.client`.
 *
 * That getter is synchronous, so it cannot use `import()`. The source therefore has a static
 * import, and the bundler replaces this module with a module that loads the code at the first call
 * (`scripts/bundle/substitutes-plugin.ts`).
 */
import * as ownClient from "./own-client.ts";

export function loadClient(): typeof ownClient {
  return ownClient;
}
