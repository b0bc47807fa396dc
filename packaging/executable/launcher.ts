/**
 * The first code that the single executable runs. It loads the bundle and its compiled code from
 * the executable itself, and so needs no cache. `NODE_DEBUG=walnut` shows whether V8 accepts that
 * code.
 */
import { createRequire } from "node:module";
import { debuglog } from "node:util";
import { Script } from "node:vm";
import { moduleLoader, wrapAsModule } from "../../src/main/launcher/module-loader.ts";
import { nameProcess } from "../../src/main/launcher/process-name.ts";
import { roleOf, setFlagsOf } from "../../src/cli/process/role.ts";
import { compiledName } from "./assets.ts";
import { asset, FOLDER, provideFiles } from "./embedded-files.ts";

const debug = debuglog("walnut");

const role = roleOf(process.argv.slice(2));
setFlagsOf(role);

function compile(file: string, filename: string): Script {
  const script = new Script(wrapAsModule(asset(file).toString()), {
    filename,
    cachedData: asset(compiledName(role, file)),
  });
  debug(
    "compiled code of %s: %s",
    file,
    script.cachedDataRejected === true ? "rejected" : "accepted",
  );
  return script;
}

nameProcess(process.argv0);
provideFiles();
moduleLoader(FOLDER, compile, createRequire(process.execPath))("main.cjs");
