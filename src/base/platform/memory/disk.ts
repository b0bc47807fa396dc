/**
 * A disk in memory, for members whose data need not outlive the process, as in `walnut/testing`. It
 * implements `Disk` with the errors, locks and open files of Linux. It cannot lose power, so every
 * write is durable at once, and a sync has nothing to do.
 *
 * An image is a snapshot of the disk. It contains all writes so far, as another process would find
 * them if this process had been killed. Disks that are made from an image share its memory until
 * they write.
 */
import type { Disk, DiskEntry, DiskFile, OpenMode } from "../disk.ts";
import { type DiskError, diskErrorOf } from "../disk-error.ts";
import { baseName, parentPath } from "../paths.ts";
import { Inode, MemoryFile } from "./file.ts";

/** The entries of a directory, by name. */
type Directory = Map<string, Node>;
type Node = Inode | Directory;

const isDirectory = (node: Node): node is Directory => node instanceof Map;

/** An immutable snapshot of a `MemoryDisk`. */
export class DiskImage {
  readonly #root: Directory;

  /** Use `MemoryDisk.image` to create an image. */
  constructor(root: Directory) {
    this.#root = root;
  }

  /** Returns an independent disk with these contents. */
  mount(): MemoryDisk {
    return new MemoryDisk(copyDirectory(this.#root));
  }
}

export class MemoryDisk implements Disk {
  readonly #root: Directory;

  constructor(root: Directory = new Map()) {
    this.#root = root;
  }

  /** Takes a snapshot of the disk. This is fast even for large files, because no chunk is copied. */
  image(): DiskImage {
    return new DiskImage(copyDirectory(this.#root));
  }

  /**
   * The memory of all files that have a name, in bytes. Chunks that several disks share count for
   * each of them.
   */
  get usedBytes(): number {
    return usedBytes(this.#root);
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const node = this.#find(path);
    if (node === undefined) {
      if (mode === "read" || mode === "write") throw diskErrorOf("ENOENT", "open", path);
      const inode = new Inode();
      this.#parentOf(path, "open").set(baseName(path), inode);
      return new MemoryFile(path, inode, true);
    }

    if (mode === "create") throw diskErrorOf("EEXIST", "open", path);
    if (isDirectory(node)) throw diskErrorOf("EISDIR", "open", path);
    if (mode === "replace") node.content.resize(0);
    return new MemoryFile(path, node, mode !== "read");
  }

  async list(path: string): Promise<DiskEntry[]> {
    return [...this.#directoryAt(path, "readdir")]
      .map(([name, node]): DiskEntry => ({ name, kind: isDirectory(node) ? "folder" : "file" }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async stat(
    path: string,
  ): Promise<{ readonly kind: DiskEntry["kind"]; readonly size: number } | undefined> {
    const node = this.#find(path);
    if (node === undefined) return undefined;
    return isDirectory(node)
      ? { kind: "folder", size: 0 }
      : { kind: "file", size: node.content.size };
  }

  async makeFolder(path: string): Promise<boolean> {
    const node = this.#find(path);
    if (node !== undefined && isDirectory(node)) return false;
    if (node !== undefined) throw diskErrorOf("EEXIST", "mkdir", path);
    this.#parentOf(path, "mkdir").set(baseName(path), new Map());
    return true;
  }

  async rename(from: string, to: string): Promise<void> {
    const failure = (code: string): DiskError => diskErrorOf(code, `rename to ${to}`, from);
    const node = this.#find(from);
    if (node === undefined) throw failure("ENOENT");
    const newParent = this.#find(parentPath(to));
    if (newParent === undefined || !isDirectory(newParent)) throw failure("ENOENT");
    if (to.startsWith(`${from}/`)) throw failure("EINVAL");

    // A file can replace a file, and a directory can replace an empty directory.
    const replaced = this.#find(to);
    if (replaced === node) return;
    if (replaced !== undefined) {
      if (isDirectory(replaced) && !isDirectory(node)) throw failure("EISDIR");
      if (!isDirectory(replaced) && isDirectory(node)) throw failure("ENOTDIR");
      if (isDirectory(replaced) && replaced.size > 0) throw failure("ENOTEMPTY");
    }

    this.#parentOf(from, "rename").delete(baseName(from));
    newParent.set(baseName(to), node);
  }

  async removeFile(path: string): Promise<void> {
    const node = this.#find(path);
    if (node === undefined) throw diskErrorOf("ENOENT", "unlink", path);
    if (isDirectory(node)) throw diskErrorOf("EISDIR", "unlink", path);
    // Open handles keep the inode, and so the file's contents.
    this.#parentOf(path, "unlink").delete(baseName(path));
  }

  async removeTree(path: string): Promise<void> {
    if (this.#find(path) !== undefined) this.#parentOf(path, "removal").delete(baseName(path));
  }

  async syncFolder(path: string): Promise<void> {
    // There is nothing to sync, but a missing directory is an error.
    this.#directoryAt(path, "fsync of the directory");
  }

  #find(path: string): Node | undefined {
    let node: Node = this.#root;
    for (const part of path.split("/")) {
      if (part === "") continue;
      const next: Node | undefined = isDirectory(node) ? node.get(part) : undefined;
      if (next === undefined) return undefined;
      node = next;
    }
    return node;
  }

  #directoryAt(path: string, operation: string): Directory {
    const node = this.#find(path);
    if (node === undefined) throw diskErrorOf("ENOENT", operation, path);
    if (!isDirectory(node)) throw diskErrorOf("ENOTDIR", operation, path);
    return node;
  }

  /** Returns the directory that contains the last part of the path. */
  #parentOf(path: string, operation: string): Directory {
    const node = this.#find(parentPath(path));
    if (node === undefined || !isDirectory(node)) throw diskErrorOf("ENOENT", operation, path);
    return node;
  }
}

/** Returns an independent copy of a directory tree, whose files are copy-on-write. */
function copyDirectory(directory: Directory): Directory {
  const copy: Directory = new Map();
  for (const [name, node] of directory) {
    copy.set(name, isDirectory(node) ? copyDirectory(node) : node.copy());
  }
  return copy;
}

function usedBytes(directory: Directory): number {
  let total = 0;
  for (const node of directory.values()) {
    total += isDirectory(node) ? usedBytes(node) : node.content.usedBytes;
  }
  return total;
}
