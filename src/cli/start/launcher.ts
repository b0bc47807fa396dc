/**
 * The first file of the bundled command. It loads the others from the folder of this file, with their compiled code if an earlier start kept it
 * (`code-cache.ts`), and keeps that of this start: of a server when it runs for some seconds, of other commands when they end.
 *
 * It is a loader of its own because Node has none with a cache before version 22.1, and to save the search for each file. Packages and Node's own
 * modules are loaded by Node.
 */
import { closeSync, openSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { cachedDataVersionTag } from "node:v8";
import { Script } from "node:vm";
import {
  cacheFolders,
  cacheKey,
  type CompiledFile,
  readCodeCache,
  stampOf,
  writeCodeCache,
  writeCodeCacheLater,
} from "./code-cache.js";
import { moduleLoader, wrapped } from "./module-loader.js";
import { roleOf, setFlagsOf } from "./role.js";

/** Replaced by `scripts/bundle.mjs`: changes with any file of the bundle. */
declare const WALNUT_BUILD: string;

/** By then a server has used the code of its start. */
const KEEP_AFTER_MS = 3_000;

interface LoadedFile {
  readonly script: Script;
  readonly stamp: string;
}

const nodeRequire = createRequire(import.meta.url);
const folder = dirname(nodeRequire.resolve("./main.cjs"));
const folders = cacheFolders(folder);
const name = roleOf(process.argv.slice(2));
setFlagsOf(name);
const key = cacheKey(WALNUT_BUILD, cachedDataVersionTag());
let compiled = readCodeCache(folders, name, key);
const loaded = new Map<string, LoadedFile>();
let isComplete = true;

function compile(file: string, path: string): Script {
  const { source, stamp } = read(path);
  const { data: cachedData } = usable(compiled.get(file), stamp);
  const script = new Script(wrapped(source), {
    filename: path,
    ...(cachedData === undefined ? {} : { cachedData }),
  });
  if (cachedData === undefined || script.cachedDataRejected === true) {
    isComplete = false;
    compiled.delete(file);
  }
  loaded.set(file, { script, stamp });
  return script;
}

function usable(file: CompiledFile | undefined, stamp: string): Partial<CompiledFile> {
  return file?.stamp === stamp ? file : {};
}

function read(path: string): { readonly source: string; readonly stamp: string } {
  const fd = openSync(path, "r");
  try {
    return { source: readFileSync(fd, "utf8"), stamp: stampOf(fd) };
  } finally {
    closeSync(fd);
  }
}

/** Adds the code that this process has compiled to the cache, when it ends. */
function keep(): void {
  if (isComplete) return;
  for (const [file, { script, stamp }] of loaded) keepFile(file, script, stamp);
  writeCodeCache(folders, name, key, compiled);
}

/** The same while a server runs, in short steps. */
async function keepLater(): Promise<void> {
  process.off("exit", keep);
  if (!isComplete) {
    for (const [file, { script, stamp }] of loaded) {
      keepFile(file, script, stamp);
      await new Promise((resolve) => void setImmediate(resolve));
    }
    await writeCodeCacheLater(folders, name, key, compiled);
  }
  loaded.clear();
  compiled = new Map(); // it is as large as the code
}

function keepFile(file: string, script: Script, stamp: string): void {
  if (!compiled.has(file)) compiled.set(file, { stamp, data: script.createCachedData() });
}

if (folders.length > 0) {
  process.once("exit", keep);
  setTimeout(() => void keepLater(), KEEP_AFTER_MS).unref();
}
moduleLoader(folder, compile, nodeRequire)("main.cjs");
