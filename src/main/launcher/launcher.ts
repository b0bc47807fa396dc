/**
 * The first file of the bundled command. It prepares the process, and then loads `main.cjs` from
 * its own directory.
 *
 * V8's flags must be settled before the other files are compiled, so they cannot be set in
 * `main.ts`. Bun and Deno skip the steps that concern Node and V8. The single executable has a
 * launcher of its own, in `packaging/executable/`.
 */
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { IS_NODE } from "../../base/platform/node/runtime.ts";
import { CachedLoader } from "./cached-loader.ts";
import { noteIgnoredSignals } from "../../cli/process/inherited-signals.ts";
import { nameProcess } from "./process-name.ts";
import { restartWithFlags } from "./restart.ts";
import { roleOf, setFlagsOf } from "../../cli/process/role.ts";

const load = createRequire(import.meta.url);

// 1. Record which signals were ignored. A restart would destroy the traces of that.
noteIgnoredSignals();

if (IS_NODE) {
  // 2. Get the flags that V8 reads only at its start. If this replaces the process, the new process
  //    runs this file again from the top.
  restartWithFlags();
  nameProcess(process.argv[1]!);

  // 3. Set the other flags.
  const role = roleOf(process.argv.slice(2));
  setFlagsOf(role);

  // 4. Run the command. Compiled code is valid only for the flags that it was compiled with, so
  //    each role has one cache for a start with flags, and one for a start without.
  const cacheName = process.execArgv.length === 0 ? role : `${role}-with-flags`;
  const bundleDirectory = dirname(load.resolve("./main.cjs"));
  new CachedLoader(bundleDirectory, cacheName).run("main.cjs", load);
} else {
  load("./main.cjs");
}
