/** Follows the links of Markdown pages, in the repository or in a package. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const withoutCodeBlocks = (page: string): string => page.replace(/^ *```[^]*?^ *```$/gm, "");

/** The targets of a page's relative links. */
export function linksOf(page: string): string[] {
  const prose = withoutCodeBlocks(page).replace(/`[^`\n]*`/g, "");
  return [...prose.matchAll(/\]\(([^)\s]+)\)/g)]
    .map((match) => match[1]!)
    .filter((link) => !/^[a-z]+:/.test(link));
}

/** The anchors that GitHub gives to a page's headings. */
export function anchorsOf(page: string): string[] {
  const anchors = [...withoutCodeBlocks(page).matchAll(/^#+ (.*)$/gm)].map((match) =>
    match[1]!
      .toLowerCase()
      .replace(/\]\([^)]*\)|[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
  return anchors.map((anchor, i) => {
    const repeats = anchors.slice(0, i).filter((earlier) => earlier === anchor).length;
    return repeats === 0 ? anchor : `${anchor}-${repeats}`;
  });
}

/** The file that a link in `page` leads to, as a path from the project's folder. */
export const fileOf = (page: string, link: string): string =>
  link.startsWith("#") ? page : join(dirname(page), link.replace(/#.*/, ""));

export function resolves(root: string, page: string, link: string): boolean {
  const file = join(root, fileOf(page, link));
  const anchor = link.split("#")[1];
  return (
    existsSync(file) &&
    (anchor === undefined || anchorsOf(readFileSync(file, "utf8")).includes(anchor))
  );
}

/** @param pages paths from `root` */
export function brokenLinks(root: string, pages: readonly string[]): string[] {
  return pages.flatMap((page) =>
    linksOf(readFileSync(join(root, page), "utf8"))
      .filter((link) => !resolves(root, page, link))
      .map((link) => `${page}: ${link}`),
  );
}
