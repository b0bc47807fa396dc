/** Reads a folder in which each file's path is a key, and its bytes are the value. Paths are Latin-1 here, so that any name survives. */
import { readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { type FilePair, invalid, isBelow, VALUE_BYTES_MAX } from "./file-pair.js";

const bytesOf = (path: string): Buffer => Buffer.from(path, "latin1");
const realPathOf = (path: Buffer): string => realpathSync.native(path, "latin1");

/** Names that begin with a dot are left out, such as `.git`. @throws KeyFileError, and the errors of the file system */
export function* readFolder(
  folder: string,
  prefix: Uint8Array | undefined,
  hasPrivateKeys?: (has: (name: string) => boolean) => boolean,
): Generator<FilePair> {
  const root = realPathOf(Buffer.from(folder));
  const inside = root.replace(/\/?$/, "/");

  /** @param folders the real paths from the root down to the one that is read */
  function* walk(folders: readonly string[], keyStart: string): Generator<FilePair> {
    const current = folders.at(-1)!;
    const names = readdirSync(bytesOf(current), "latin1").sort();
    const isPrivate = hasPrivateKeys?.((name) => names.includes(name)) === true;
    for (const name of names) {
      if (name.startsWith(".")) continue;
      const key = bytesOf(keyStart + name);
      const place = `${folder.replace(/\/$/, "")}/${key.toString()}`;
      const path = realPathOf(bytesOf(`${current}/${name}`));
      if (folders.includes(path)) throw invalid(place, "the link leads to a folder that contains it; remove it");
      if (!path.startsWith(inside)) throw invalid(place, `the link leads outside ${folder}; replace it by a copy`);
      const found = statSync(bytesOf(path));
      if (found.isDirectory()) yield* walk([...folders, path], `${keyStart}${name}/`);
      else if (!found.isFile()) throw invalid(place, "this is neither a file nor a folder; remove it");
      else if (!isBelow(key, prefix)) continue;
      else if (isPrivate)
        throw invalid(
          place,
          "its folder has the private keys of a cluster or a client; move that folder out of the source",
        );
      else if (found.size > VALUE_BYTES_MAX) throw invalid(place, "this file is larger than any server takes");
      else yield { key, value: readFileSync(bytesOf(path)), lease: 0n, line: 0 };
    }
  }

  yield* walk([root], "");
}
