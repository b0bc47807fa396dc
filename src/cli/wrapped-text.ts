/** Breaks sentences into lines for a terminal. */

/** Lines of at most `width` characters, unless a word is longer. Line breaks in the text are kept. */
export function wrapped(text: string, width: number): string[] {
  return text.split("\n").flatMap((paragraph) => wrappedParagraph(paragraph, width));
}

function wrappedParagraph(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= width) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines;
}
