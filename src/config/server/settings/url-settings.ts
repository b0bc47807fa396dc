/** Reads the flags that list URLs, and checks each URL for what the server will do with it. */
import { rejectFlag } from "../../environment/argument-error.ts";
import { flagDescription, type FlagName } from "../flags.ts";
import type { GivenFlags } from "../given-flags.ts";
import { maybeAdvertiseProblem, maybeListenProblem, maybeUrlProblem, splitUrls } from "../urls.ts";

/** Whether this process listens on a URL, or advertises it. */
type UrlUse = "listen" | "advertise";

/**
 * Returns the URLs of a flag. An empty value selects the default, as in etcd.
 *
 * @throws ArgumentError
 */
export function urlsOf(given: GivenFlags, name: FlagName, use: UrlUse): string[] {
  const list = given.get(name) || flagDescription(name).default;
  return list === "" ? [] : parseUrls(list, name, use);
}

/**
 * Parses comma-separated URLs. Returns each URL once, in the order given.
 *
 * @param name the flag that an error names
 * @throws ArgumentError
 */
export function parseUrls(list: string, name: FlagName, use: UrlUse): string[] {
  const maybeUseProblem = use === "listen" ? maybeListenProblem : maybeAdvertiseProblem;
  const urls = splitUrls(list);
  for (const url of urls) {
    const problem = maybeUrlProblem(url) ?? maybeUseProblem(url);
    if (problem !== undefined) rejectFlag(`--${name}: "${url}" ${problem}`);
  }
  return [...new Set(urls)];
}
