/** Formats numbers with their nouns. */

/** Returns the form of a noun that follows a number. By default, the plural adds an `s`. */
export function nounFor(count: number, singular: string, plural = `${singular}s`): string {
  return count === 1 ? singular : plural;
}

/** Returns a number with its noun, such as `1 entry` or `2 entries`. */
export function counted(count: number, singular: string, plural?: string): string {
  return `${count} ${nounFor(count, singular, plural)}`;
}
