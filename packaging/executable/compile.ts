/**
 * Writes the compiled code of the bundle's files: `node compile.ts ROLE FOLDER FILE...`. It must
 * run on the executable's Node, with its flags.
 *
 * Every function is compiled. Compiling only those that a start uses would need a run of the
 * server, and no two runs are equal.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { Script } from "node:vm";
import { wrapAsModule } from "../../src/main/launcher/module-loader.ts";
import { type Role, setFlagsOf } from "../../src/cli/process/role.ts";
import { compiledName } from "./assets.ts";

const [role, folder, ...files] = process.argv.slice(2) as [Role, string, ...string[]];
setFlagsOf(role);
for (const file of files) {
  setFlagsFromString("--no-lazy");
  const script = new Script(wrapAsModule(readFileSync(join(folder, file), "utf8")), {
    filename: file,
  });
  setFlagsFromString("--lazy"); // the code is marked with the flags of this moment
  const path = join(folder, compiledName(role, file));
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, script.createCachedData());
}
