/**
 * Reads the files that configure name resolution: resolv.conf, nsswitch.conf and the hosts file.
 * The lookups that bypass the system's resolver need them to find the same names.
 */
import { hostname } from "node:os";
import { readSystemFile } from "../system-files.ts";

/** The settings of resolv.conf that decide which names are tried. */
export interface ResolverSettings {
  /** The search list: domains without a final dot. */
  readonly search: readonly string[];
  /** A name with at least this many dots is tried unchanged before the search list (`ndots`). */
  readonly dotsMin: number;
}

const RESOLVER_FILE = "/etc/resolv.conf";
/** The default and the maximum of `ndots`. */
const DOTS_DEFAULT = 1;
const DOTS_MAX = 15;
const NAME_LENGTH_MAX = 253;

/** Returns the settings in this machine's resolv.conf. */
export function systemSettings(): ResolverSettings {
  return parseResolverSettings(readSystemFile(RESOLVER_FILE), hostname());
}

/** Parses resolv.conf. Without a search list, the domain of this machine's name `ownName` is used. */
export function parseResolverSettings(text: string, ownName: string): ResolverSettings {
  const [, ...ownDomain] = ownName.split(".");
  let search = ownDomain.length === 0 ? [] : [ownDomain.join(".")];
  let dotsMin = DOTS_DEFAULT;

  for (const line of text.split("\n")) {
    const [keyword, ...words] = line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/);
    if (keyword === "search") {
      search = words.map(withoutDot).filter((domain) => domain !== "");
    } else if (keyword === "domain" && words[0] !== undefined) {
      search = [withoutDot(words[0])];
    } else if (keyword === "options") {
      const dots = words
        .map((word) => /^ndots:(\d+)$/.exec(word)?.[1])
        .findLast((found) => found !== undefined);
      if (dots !== undefined) dotsMin = Math.min(Number(dots), DOTS_MAX);
    }
  }
  return { search, dotsMin };
}

/**
 * Returns the names to query for a name, in order. A name with a final dot is queried only as it
 * is.
 */
export function candidatesOf(name: string, { search, dotsMin }: ResolverSettings): string[] {
  if (name.endsWith(".")) return [withoutDot(name)];
  const inSearchDomains = search
    .map((domain) => `${name}.${domain}`)
    .filter(({ length }) => length <= NAME_LENGTH_MAX);
  const dots = name.split(".").length - 1;
  return dots >= dotsMin ? [name, ...inSearchDomains] : [...inSearchDomains, name];
}

/**
 * Returns the sources of host names that the text of nsswitch.conf lists, without their `[…]`
 * actions.
 */
export function sourcesOfHosts(nsswitch: string): string[] {
  const line = /^\s*hosts\s*:([^#\n]*)/m.exec(nsswitch)?.[1] ?? "files dns";
  return line.replaceAll(/\[.*?\]/g, " ").match(/\S+/g) ?? [];
}

/** Returns the words of each line of a hosts file: an address, and then its names. */
export function linesOfHosts(hosts: string): string[][] {
  return hosts.split("\n").map((line) => line.replace(/#.*/, "").match(/\S+/g) ?? []);
}

/**
 * Returns whether a query's error says that the name or its records do not exist, as opposed to a
 * timeout or a failure.
 */
export function isNameAbsent(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOTFOUND" || code === "ENODATA";
}

/** Returns a name without its final dot. */
export function withoutDot(name: string): string {
  return name.replace(/\.$/, "");
}
