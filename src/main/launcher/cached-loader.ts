/**
 * Loads the files of the bundled command, with the compiled code that an earlier start has saved
 * (`code-cache.ts`). If a file was not in the cache, it saves the cache again: after a few seconds
 * in a process that keeps running, such as a server, or else at the exit.
 *
 * Walnut has a loader of its own in order to check who can change the cache, and to avoid Node's
 * search for each file. Packages and Node's built-in modules are still loaded by Node.
 */
import { readFileSync } from "node:fs";
import { cachedDataVersionTag } from "node:v8";
import { Script } from "node:vm";
import {
  cacheDirectories,
  cacheKey,
  type CompiledFile,
  readCodeCache,
  stampOf,
  writeCodeCache,
  writeCodeCacheAsync,
} from "./code-cache.ts";
import { moduleLoader, wrapAsModule } from "./module-loader.ts";
import { canKeepThreadFilesOpen, openThreadFiles, THREAD_FILES } from "./thread-files.ts";

/**
 * The ID of this build, which changes with any file of the bundle. `scripts/bundle/placeholders.ts`
 * fills it in.
 */
declare const WALNUT_BUILD: string;

/**
 * The delay before a running process saves the cache. V8 compiles a function at its first call, and
 * by this time a server has called the functions of its start.
 */
const SAVE_DELAY_MS = 3_000;

/** A file that this process has loaded. */
interface LoadedFile {
  readonly script: Script;
  /** The `stampOf` the source when it was read. */
  readonly stamp: string;
}

/** Loads the bundle in one directory. Set V8's flags before you create it. */
export class CachedLoader {
  readonly #bundleDirectory: string;
  readonly #cacheDirectories: readonly string[];
  readonly #cacheName: string;
  readonly #cacheKey = cacheKey(WALNUT_BUILD, cachedDataVersionTag());

  readonly #loadedFiles = new Map<string, LoadedFile>();
  /** The content of the cache, by file name. It includes the files that other commands load. */
  #cachedFiles: Map<string, CompiledFile>;
  /** Whether a file had to be compiled, so that the cache needs to be saved. */
  #hasCacheMiss = false;

  constructor(bundleDirectory: string, cacheName: string) {
    this.#bundleDirectory = bundleDirectory;
    this.#cacheDirectories = cacheDirectories(bundleDirectory);
    this.#cacheName = cacheName;
    this.#cachedFiles = readCodeCache(this.#cacheDirectories, cacheName, this.#cacheKey);
  }

  /**
   * Runs a file of the bundle, which loads the other files.
   *
   * @param requireExternal loads packages and Node's built-in modules
   */
  run(file: string, requireExternal: (name: string) => unknown): void {
    if (this.#cacheDirectories.length > 0) this.#scheduleSave();
    const load = moduleLoader(
      this.#bundleDirectory,
      (name, path) => this.#compile(name, path),
      requireExternal,
    );
    load(file);
  }

  /** Saves the cache once: after the delay or at the exit, whichever comes first. */
  #scheduleSave(): void {
    const saveAtExit = (): void => this.#save();
    process.once("exit", saveAtExit);
    const timer = setTimeout(() => {
      process.off("exit", saveAtExit);
      void this.#saveInBackground();
    }, SAVE_DELAY_MS);
    timer.unref();
  }

  #compile(file: string, path: string): Script {
    if (file === THREAD_FILES && canKeepThreadFilesOpen()) {
      return new Script(wrapAsModule(openThreadFiles(path)));
    }

    // The file is read by its path. Inside the archives of Yarn's Plug'n'Play, `open` does not
    // return a descriptor of the operating system.
    const stamp = stampOf(path);
    const cachedFile = this.#cachedFiles.get(file);
    const cachedData = cachedFile?.stamp === stamp ? cachedFile.data : undefined;
    const script = new Script(wrapAsModule(readFileSync(path, "utf8")), {
      filename: path,
      ...(cachedData === undefined ? {} : { cachedData }),
    });

    if (cachedData === undefined || script.cachedDataRejected === true) {
      this.#hasCacheMiss = true;
      this.#cachedFiles.delete(file);
    }
    this.#loadedFiles.set(file, { script, stamp });
    return script;
  }

  /** Adds the code that this process has compiled to the cache, synchronously. */
  #save(): void {
    if (!this.#hasCacheMiss) return;
    for (const [file, loadedFile] of this.#loadedFiles) this.#addToCache(file, loadedFile);
    writeCodeCache(this.#cacheDirectories, this.#cacheName, this.#cacheKey, this.#cachedFiles);
  }

  /** Like `#save`, but yields after each file, so that a server keeps responding. */
  async #saveInBackground(): Promise<void> {
    if (this.#hasCacheMiss) {
      for (const [file, loadedFile] of this.#loadedFiles) {
        this.#addToCache(file, loadedFile);
        await new Promise((resolve) => void setImmediate(resolve));
      }
      await writeCodeCacheAsync(
        this.#cacheDirectories,
        this.#cacheName,
        this.#cacheKey,
        this.#cachedFiles,
      );
    }

    // Release the cache, which takes as much memory as the code itself.
    this.#loadedFiles.clear();
    this.#cachedFiles = new Map();
  }

  #addToCache(file: string, { script, stamp }: LoadedFile): void {
    if (this.#cachedFiles.has(file)) return;
    this.#cachedFiles.set(file, { stamp, data: script.createCachedData() });
  }
}
