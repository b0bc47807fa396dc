/**
 * Detects an _open prefix_, which ends in the middle of a name.
 *
 * A prefix is compared byte by byte. So `/shop` also covers `/shopping/`, and `/shop` in front of
 * `mode` gives `/shopmode`. People rarely mean that, so commands that delete, move or grant keys by
 * a prefix reject an open prefix.
 */

/** Whether a prefix ends in a letter or a digit of any script, or in a letter's accent. */
export function isOpenPrefix(prefix: string): boolean {
  return /[\p{L}\p{M}\p{N}]$/u.test(prefix);
}

/**
 * Returns the error message for an open prefix as the value of `flag`, or undefined if the prefix
 * is not open.
 */
export function openPrefixFault(flag: string, prefix: string): string | undefined {
  if (!isOpenPrefix(prefix)) return undefined;
  return `${flag}=${prefix} also covers keys such as ${prefix}-old/a: end it with a separator, as in ${flag}=${prefix}/`;
}
