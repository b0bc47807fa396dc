/**
 * Functions for the paths of a `Disk`. The disk may be simulated, so they join with `/` on every
 * system, and do not use `node:path`.
 */

/** Joins path parts with `/`. */
export function joinPath(...parts: readonly string[]): string {
  return parts.join("/").replace(/\/{2,}/g, "/");
}

/**
 * Matches the root of an absolute Windows path: a drive, or a server and its share. A backslash is
 * a separator only in such a path. In any other path it is part of a name.
 */
const WINDOWS_ROOT = /^(?:[a-z]:[\\/]|\\\\[^\\/]+[\\/][^\\/]+[\\/])/i;

/** Returns the index of a path's last separator, or -1 if it has none. */
function lastSeparator(path: string): number {
  const lastSlash = path.lastIndexOf("/");
  return WINDOWS_ROOT.test(path) ? Math.max(lastSlash, path.lastIndexOf("\\")) : lastSlash;
}

/** Returns the parent directory of `path`. A root is its own parent. */
export function parentPath(path: string): string {
  const root = WINDOWS_ROOT.exec(path)?.[0] ?? "/";
  const separator = lastSeparator(path);
  if (separator < 0) return ".";
  return separator < root.length ? root : path.slice(0, separator);
}

/** Returns the last part of a path. */
export function baseName(path: string): string {
  return path.slice(lastSeparator(path) + 1);
}
