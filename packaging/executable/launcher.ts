/**
 * The first code that the single executable runs. It loads the bundle and its compiled code from the executable itself, and so needs no cache.
 * `NODE_DEBUG=walnut` shows whether V8 accepts that code; V8's flags in `NODE_OPTIONS` make it compile the files again.
 */
import { createRequire } from "node:module";
import { relative } from "node:path";
import { getRawAsset } from "node:sea";
import { debuglog } from "node:util";
import { Script } from "node:vm";
import { moduleLoader, wrapped } from "../../src/cli/start/module-loader.js";
import { roleOf, setFlagsOf } from "../../src/cli/start/role.js";
import { EMBEDDED_FILES, type EmbeddedFiles } from "../../src/base/platform/node/own-files.js";
import { compiledName, NATIVE_INDEX } from "./assets.js";
import { loadLibrary } from "./native-library.js";

/** The folder of the bundle in stack traces. It does not exist. */
const FOLDER = "/walnut";

const debug = debuglog("walnut");
const asset = (name: string): Buffer => Buffer.from(getRawAsset(name) as ArrayBuffer);

const role = roleOf(process.argv.slice(2));
setFlagsOf(role);

function compile(file: string, filename: string): Script {
  const script = new Script(wrapped(asset(file).toString()), { filename, cachedData: asset(compiledName(role, file)) });
  debug("compiled code of %s: %s", file, script.cachedDataRejected === true ? "rejected" : "accepted");
  return script;
}

const libraries = new Map<string, unknown>();

const files: EmbeddedFiles = {
  read: (path) => asset(relative(FOLDER, path)),
  loadNative(name) {
    const file = (JSON.parse(asset(NATIVE_INDEX).toString()) as Record<string, string>)[name];
    if (file === undefined) throw new Error(`the executable does not contain ${name}`);
    if (!libraries.has(name)) libraries.set(name, loadLibrary(file, asset(file)));
    return libraries.get(name);
  },
};

Reflect.set(globalThis, EMBEDDED_FILES, files);
moduleLoader(FOLDER, compile, createRequire(process.execPath))("main.cjs");
