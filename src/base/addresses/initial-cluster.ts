/**
 * Parses the value of `--initial-cluster`: `name=URL,name=URL,…`. A member with several peer URLs
 * appears once for each URL.
 */

/**
 * One `name=URL` as it was written. If the text has no `=`, all of it is the name, and the URL is
 * empty.
 */
export interface InitialClusterItem {
  readonly name: string;
  readonly url: string;
}

/**
 * Returns the URLs of each name, in the order of the text. Empty items are ignored.
 *
 * Nothing is validated here, because the server reports an invalid item in its own words, and
 * `snapshot restore` in the words of etcdutl.
 *
 * @param accept Gets each item and its text. It returns the item to use, or undefined to leave the
 *   item out.
 */
export function parseInitialCluster(
  text: string,
  accept: (item: InitialClusterItem, text: string) => InitialClusterItem | undefined = (item) =>
    item,
): Map<string, string[]> {
  const urlsByName = new Map<string, string[]>();
  for (const itemText of text.split(",")) {
    if (itemText === "") continue;
    const nameEnd = itemText.includes("=") ? itemText.indexOf("=") : itemText.length;
    const written = { name: itemText.slice(0, nameEnd), url: itemText.slice(nameEnd + 1) };
    const item = accept(written, itemText);
    if (item !== undefined) urlsByName.getOrInsert(item.name, []).push(item.url);
  }
  return urlsByName;
}
