/**
 * The page of `walnut open`: what the tools for data directories know, in the browser of this user.
 *
 * `explorer.ts` makes the views from the modules that the commands use, `server.ts` serves them, and `page/` shows them.
 */
export type { ExplorerDependencies, ExplorerPlace, Wording } from "./dependencies.js";
export { Explorer } from "./explorer.js";
export { type ExplorerServer, serveExplorer } from "./server.js";
