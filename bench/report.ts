/** Places the results of a benchmark in a page of the manual, between two marker comments. */

/** Replaces the previous report in `page`. @throws when the page lacks the markers */
export function placeReport(
  page: string,
  report: string,
  marks: { readonly begin: string; readonly end: string },
): string {
  const begin = page.indexOf(marks.begin);
  const end = page.indexOf(marks.end);
  if (begin < 0 || end < begin) throw new Error(`the page must contain the lines '${marks.begin}' and '${marks.end}'`);
  return `${page.slice(0, begin + marks.begin.length)}\n\n${report}\n${page.slice(end)}`;
}
