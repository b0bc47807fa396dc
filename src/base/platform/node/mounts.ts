/** Reads Linux's table of mounts, `/proc/PID/mountinfo`. */

/** A line of the table. */
export interface Mount {
  /** The directory within the file system that is mounted. */
  readonly root: string;
  /** The path at which it is mounted. */
  readonly point: string;
  /** The options of this mount, such as `ro` and `noexec`. */
  readonly options: readonly string[];
}

/** Parses one line. */
export function parseMount(line: string): Mount {
  const [, , , root = "", point = "", options = ""] = line.split(" ").map(unescaped);
  return { root, point, options: options.split(",") };
}

/**
 * Returns the mount that contains a path, which must be absolute and free of symbolic links. That
 * is the deepest mount above the path, and the last of several mounts at the same point.
 */
export function maybeMountOf(table: string, path: string): Mount | undefined {
  const containsPath = ({ point }: Mount): boolean =>
    point === "/" || (point !== "" && `${path}/`.startsWith(`${point}/`));
  return table
    .split("\n")
    .map(parseMount)
    .filter(containsPath)
    .toSorted((a, b) => a.point.length - b.point.length)
    .at(-1);
}

/** Decodes the octal escapes that the table uses for spaces and backslashes. */
function unescaped(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 8)),
  );
}
