/**
 * The web page of `walnut open` shows one view at a time, such as the keys below a prefix. The
 * address of a view is the fragment of the page's URL, such as `#/keys?key=…`. So links, bookmarks
 * and the browser's back button work without loading the page again.
 */

export interface Address {
  /** The name of the view. It is empty if the address names none. */
  readonly view: string;
  readonly parameters: URLSearchParams;
}

/** The parameters of an address or a request. Undefined and empty values are left out. */
export type Query = Readonly<Record<string, string | number | undefined>>;

/** Parses the fragment of a URL. */
export function addressOf(hash: string): Address {
  const [view = "", query = ""] = hash.replace(/^#\/?/, "").split("?");
  return { view, parameters: new URLSearchParams(query) };
}

/** Returns the address of a view, for use as an `href`. */
export function linkTo(view: string, query: Query = {}): string {
  const queryText = searchParamsOf(query).toString();
  return queryText === "" ? `#/${view}` : `#/${view}?${queryText}`;
}

export function searchParamsOf(query: Query): URLSearchParams {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== "") parameters.set(name, String(value));
  }
  return parameters;
}

/**
 * Returns the ID of the key that a text spells. Keys may be binary, so addresses and requests name
 * a key by its bytes in URL-safe base64.
 */
export function idOfText(text: string): string {
  const bytes = new TextEncoder().encode(text);
  const byteString = Array.from(bytes, (byte) => String.fromCodePoint(byte)).join("");
  return btoa(byteString).replaceAll("+", "-").replaceAll("/", "_").replace(/=+$/, "");
}

/** Decodes the ID of a key into a string with one character for each byte. */
export function byteStringOfId(id: string): string {
  return atob(id.replaceAll("-", "+").replaceAll("_", "/"));
}
