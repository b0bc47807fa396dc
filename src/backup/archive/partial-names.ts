/**
 * Names under which the open segment and its times are carried: `NAME.partial1` and `NAME.partial2`, in turn. The copy that `carried.txt`
 * names is never the one that is overwritten, so a command that is killed cannot damage it. Pure.
 */

const SUFFIX = /\.partial[12]$/;

/** Whether a name is that of a partial copy. */
export function isPartial(name: string): boolean {
  return SUFFIX.test(name);
}

/** The name that a file has when it is finished. */
export function finishedName(name: string): string {
  return name.replace(SUFFIX, "");
}

/** The name for the next partial copy of a file: the one that is not in use. */
export function nextPartialName(name: string, carried: ReadonlySet<string>): string {
  return carried.has(`${name}.partial1`) ? `${name}.partial2` : `${name}.partial1`;
}

/** The list of carried files with one more, which supersedes the partial copies of the same file. */
export function withCarried(carried: ReadonlySet<string>, name: string): Set<string> {
  return new Set([...[...carried].filter((each) => finishedName(each) !== finishedName(name)), name]);
}
