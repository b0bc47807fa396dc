/**
 * Finds the files that Walnut needs besides its code: packages with native code, the page of
 * `walnut open`, and the table of source positions.
 *
 * They normally lie beside the code. The single executable has them embedded instead, and its
 * launcher (`packaging/executable/`) provides them.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

/** The files inside the single executable. */
export interface EmbeddedFiles {
  read(path: string): Buffer;
  loadNative(packageName: string): unknown;
  /** Returns a script that provides these files to a worker thread. */
  threadPrelude(): string;
  /** A server's data directory, as a further place into which native code may be extracted. */
  dataDir: string | undefined;
}

/**
 * The property of the global object that holds the `EmbeddedFiles`. The launcher is not part of the
 * bundle, so the two cannot share a module.
 */
export const EMBEDDED_FILES = Symbol.for("walnut.embeddedFiles");

/** Returns undefined unless this process is the single executable. */
function embedded(): EmbeddedFiles | undefined {
  return Reflect.get(globalThis, EMBEDDED_FILES) as EmbeddedFiles | undefined;
}

/** Returns whether this process is the single executable, to which npm cannot add a package. */
export function isSingleExecutable(): boolean {
  return embedded() !== undefined;
}

/** Reads a file of the bundle. */
export function readOwnFile(path: string): Buffer {
  const files = embedded();
  return files?.read(path) ?? readFileSync(path);
}

/**
 * Loads a package with native code.
 *
 * @throws the loader's error if the package is missing or cannot be loaded
 */
export function loadNativePackage(name: string): unknown {
  return embedded()?.loadNative(name) ?? createRequire(import.meta.url)(name);
}

/**
 * Lets the single executable extract native code into a server's data directory, in case no
 * temporary directory allows loading it.
 */
export function offerDataDir(dataDir: string): void {
  const files = embedded();
  if (files !== undefined) files.dataDir = dataDir;
}

/**
 * Returns the code of a worker thread, preceded by what the thread needs to find the embedded
 * files.
 */
export function withOwnFiles(threadCode: string): string {
  const files = embedded();
  if (files === undefined) return threadCode;
  const own = `globalThis[Symbol.for(${JSON.stringify(EMBEDDED_FILES.description)})]`;
  return `${files.threadPrelude()}${own}.dataDir = ${JSON.stringify(files.dataDir)};\n${threadCode}`;
}
