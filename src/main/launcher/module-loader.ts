/**
 * Runs the files of the bundle as CommonJS modules, without Node's loader. The caller reads and
 * compiles each file, from a directory or from the single executable.
 */
import { join } from "node:path";
import type { Script } from "node:vm";

type Require = (name: string) => unknown;

interface Module {
  exports: object;
}

/** The function that the result of `wrapAsModule` evaluates to. */
type ModuleFunction = (
  exports: object,
  require: Require,
  module: Module,
  filename: string,
  dirname: string,
) => void;

/** Wraps the source of a file in a function, as Node does. The lines keep their numbers. */
export function wrapAsModule(source: string): string {
  return `(function (exports, require, module, __filename, __dirname) {${source}\n})`;
}

/**
 * Returns a function that loads a file of the bundle, and returns the file's exports. Each file
 * runs only once.
 *
 * @param compile reads a file, and compiles the result of `wrapAsModule`
 * @param requireExternal loads packages and Node's built-in modules
 */
export function moduleLoader(
  bundleDirectory: string,
  compile: (file: string, path: string) => Script,
  requireExternal: Require,
): (file: string) => unknown {
  const modules = new Map<string, Module>();

  function requireInBundle(name: string): unknown {
    const isBundleFile = name.startsWith("./") && name.endsWith(".cjs");
    return isBundleFile ? load(name.slice("./".length)) : requireExternal(name);
  }

  function load(file: string): unknown {
    const loadedModule = modules.get(file);
    if (loadedModule !== undefined) return loadedModule.exports;

    // The module is registered before it runs, so that a cycle of `require` calls ends.
    const module: Module = { exports: {} };
    modules.set(file, module);

    const path = join(bundleDirectory, file);
    const run = compile(file, path).runInThisContext() as ModuleFunction;
    run.call(module.exports, module.exports, requireInBundle, module, path, bundleDirectory);
    return module.exports;
  }

  return load;
}
