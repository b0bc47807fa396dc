/**
 * The module loader that runs in a worker thread of the package.
 *
 * The build never calls `runThread`. It copies the function's text into the bundle, with the types
 * already blanked out by Node. So the function must use nothing from outside its own body except
 * globals and `require`, which a worker's script has. Keep its text ASCII (see `rewrites.ts`).
 */
import type * as Crypto from "node:crypto";
import type * as Fs from "node:fs";
import type * as Path from "node:path";
import type * as Vm from "node:vm";

/** Where the text of a file lies in a module that is open (`src/main/launcher/thread-files.ts`). */
export interface TextPlace {
  readonly offset: number;
  readonly length: number;
  /** SHA-256 of those bytes, in base64. */
  readonly digest: string;
}

type OpenText = TextPlace & { readonly descriptor: number };

/** The files inside the single executable (`packaging/executable/embedded-files.ts`). */
interface EmbeddedFiles {
  read(path: string): Buffer;
}

/**
 * Runs the file `entry`. The files get the names that they have in the package, for stack traces
 * and `positions.json`. They can call `codeOfThread` to get the script of another thread, whose
 * text would otherwise be in this thread's script a second time.
 *
 * `ownPath` is the path of the package's code in the program's thread. Native packages are resolved
 * from there.
 */
export function runThread(
  files: Readonly<Record<string, string | OpenText>>,
  entry: string,
  ownPath: string,
): void {
  const path = require("node:path") as typeof Path;
  const modules = new Map<string, { exports: unknown }>();
  requireFile(entry);

  function requireFile(name: string): unknown {
    if (!name.startsWith("./")) return require(name);
    const loadedModule = modules.get(name);
    if (loadedModule !== undefined) return loadedModule.exports;

    const module = { exports: {} };
    modules.set(name, module);
    const filename = path.join(path.dirname(ownPath), name);
    const parameters = ["exports", "require", "module", "__filename", "codeOfThread"];
    const vm = require("node:vm") as typeof Vm;
    const run = vm.compileFunction(readCode(name, filename), parameters, { filename });
    run(module.exports, requireFile, module, filename, codeOfThread);
    return module.exports;
  }

  function readCode(name: string, filename: string): string {
    const file = files[name];
    if (typeof file === "string") return file;
    if (file !== undefined) return readOpenText(file, filename);
    // The single executable leaves the texts out. Its thread reads only the files that it needs.
    const embedded = Reflect.get(globalThis, Symbol.for("walnut.embeddedFiles")) as EmbeddedFiles;
    return embedded.read(filename).toString();
  }

  function readOpenText(
    { descriptor, offset, length, digest }: OpenText,
    filename: string,
  ): string {
    const bytes = Buffer.alloc(length);
    (require("node:fs") as typeof Fs).readSync(descriptor, bytes, 0, length, offset);
    if ((require("node:crypto") as typeof Crypto).hash("sha256", bytes, "base64") !== digest) {
      throw new Error(
        `cannot load ${filename}, because the package was overwritten: restart this member`,
      );
    }
    return JSON.parse(bytes.toString()) as string;
  }

  function codeOfThread(name: string): string {
    return `(${runThread.toString()})(...${JSON.stringify([files, name, ownPath])})`;
  }
}
