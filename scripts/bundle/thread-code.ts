/**
 * Makes the script of a worker thread, a member's or a backup's. It contains all files of the
 * bundle that the thread needs, and a loader for them (`thread-loader.ts`).
 *
 * The script is a string in the package, which the bundler of a program copies like any other. That
 * bundler would leave a separate file behind (`docs/decisions/packaging.md#worker-threads`).
 */
import { hash } from "node:crypto";
import type { Files } from "./package-files.ts";
import { runThread, type TextPlace } from "./thread-loader.ts";

/** Matches a reference to another file of the bundle. The group is its name, with `./`. */
const FILE_REFERENCE = /\b(?:require|codeOfThread)\("(\.\/[\w.-]+\.cjs)"\)/g;

export interface ThreadFilesModule {
  readonly source: string;
  /** Where each file's text lies in `source`, by the name of the file. */
  readonly places: Readonly<Record<string, TextPlace>>;
}

/** Returns the chunks that the file `entry` needs, by the names with which they are required. */
export function threadFiles(chunks: Files, entry: string): Files {
  const files = new Map<string, string>();
  const addFile = (name: string): void => {
    if (files.has(name)) return;
    const code = chunks.get(name.slice("./".length))!;
    files.set(name, code);
    for (const [, referencedName] of code.matchAll(FILE_REFERENCE)) addFile(referencedName!);
  };
  addFile(`./${entry}`);
  return files;
}

/** Makes a module that exports the text of each of a thread's files. */
export function threadFilesModule(files: Files): ThreadFilesModule {
  const places: Record<string, TextPlace> = {};
  let source = "module.exports = {\n";
  for (const [name, code] of files) {
    const text = JSON.stringify(code);
    source += `${JSON.stringify(name)}: `;
    const digest = hash("sha256", text, "base64");
    places[name] = { offset: Buffer.byteLength(source), length: Buffer.byteLength(text), digest };
    source += `${text},\n`;
  }
  return { source: `${source}};\n`, places };
}

/**
 * Returns an expression for the script of a thread that runs the file `entry`. The other two
 * parameters are expressions for the arguments of `runThread`, which the package evaluates.
 */
export function threadCode(
  filesExpression: string,
  entry: string,
  ownPathExpression: string,
): string {
  const callStart = JSON.stringify(`(${runThread.toString()})(...`);
  const callArguments = `JSON.stringify([${filesExpression}, "./${entry}", ${ownPathExpression}])`;
  return `${callStart} + ${callArguments} + ")"`;
}
