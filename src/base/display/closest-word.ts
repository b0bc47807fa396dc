/** Which word a mistyped one was meant to be. */

/** Typing errors that still leave a word recognizable; a short word is another word after one. */
const EDITS_MAX = 2;
const SHORT_LENGTH = 4;

/** The candidate with the fewest differences, or the only one that begins with the word; undefined where none is similar. */
export function closestWord(word: string, candidates: Iterable<string>): string | undefined {
  const all = [...candidates];
  let edits = word.length <= SHORT_LENGTH ? 1 : EDITS_MAX;
  let found: string | undefined;
  for (const candidate of all) {
    const distance = editDistance(word, candidate);
    if (distance > edits || (distance === edits && found !== undefined)) continue;
    edits = distance;
    found = candidate;
  }
  if (found !== undefined) return found;
  const longer = all.filter((candidate) => candidate.startsWith(word));
  return longer.length === 1 ? longer[0] : undefined;
}

/** The number of letters to insert, delete or replace to turn one word into the other. */
export function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (let i = 1; i <= from.length; i++) {
    const next = [i];
    for (let j = 1; j <= to.length; j++) {
      const replaced = row[j - 1]! + (from[i - 1] === to[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, row[j]! + 1, next[j - 1]! + 1));
    }
    row = next;
  }
  return row[to.length]!;
}
