/** Guesses which word a user meant to type, for a "did you mean" hint. */
import leven from "leven";

/** A word with at most this many typing errors is still recognizable. */
const EDITS_MAX = 2;
/**
 * A word of at most this length may have only one error, because a second error would make it a
 * different word.
 */
const SHORT_WORD_LENGTH_MAX = 4;

/**
 * Returns the similar candidate with the smallest edit distance. If no candidate is similar,
 * returns the only candidate that begins with the word, or else undefined.
 */
export function closestWord(word: string, candidates: Iterable<string>): string | undefined {
  const allCandidates = [...candidates];
  const editsMax = word.length <= SHORT_WORD_LENGTH_MAX ? 1 : EDITS_MAX;

  let closest: string | undefined;
  let closestDistance = editsMax + 1;
  for (const candidate of allCandidates) {
    const distance = leven(word, candidate);
    if (distance < closestDistance) {
      closest = candidate;
      closestDistance = distance;
    }
  }
  if (closest !== undefined) return closest;

  const completions = allCandidates.filter((candidate) => candidate.startsWith(word));
  return completions.length === 1 ? completions[0] : undefined;
}
