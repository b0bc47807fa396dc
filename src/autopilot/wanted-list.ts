/**
 * The list of the members that the cluster should have. It comes from `--initial-cluster`, or from
 * a file with the same `name=URL` items that may change at any time.
 *
 * The list is the desired state, and autopilot changes the actual membership to match it. Each
 * member has its own copy of the list, and a copy may be wrong, so members compare their lists
 * before they act on them.
 */
import { CodedError } from "../base/errors.ts";
import { parseMemberList } from "../base/addresses/member-list.ts";
import { MemberError } from "../server/member/errors.ts";
import type { MemberAddress } from "./survey.ts";

/** One reading of the list. */
export interface WantedList {
  /** The members, in the order of their names. */
  readonly addresses: readonly MemberAddress[];
  /** The value of `--initial-cluster-token`. */
  readonly token: string;
  /** A readable text that is equal for equal lists and tokens. */
  readonly text: string;
}

/** Builds the list in a canonical order, so that members can compare their lists as text. */
export function wantedList(
  urlsByName: ReadonlyMap<string, readonly string[]>,
  token: string,
): WantedList {
  const addresses = [...urlsByName.keys()]
    .sort()
    .map((name) => ({ name, peerUrls: urlsByName.get(name)!.toSorted() }));
  const listItems = addresses.flatMap(({ name, peerUrls }) =>
    peerUrls.map((url) => `${name}=${url}`),
  );
  return { addresses, token, text: `${listItems.join(",")} (token ${token})` };
}

/**
 * Parses the content of `--autopilot-members-file`.
 *
 * @throws MemberError `OPTIONS_INVALID`
 */
export function parseMembersFile(path: string, content: string, token: string): WantedList {
  const members = parseMemberList(content, (why) => {
    throw new MemberError("OPTIONS_INVALID", `--autopilot-members-file ${path}: ${why}`);
  });
  return wantedList(new Map(members.map(({ name, peerUrls }) => [name, peerUrls])), token);
}

/**
 * Whether two addresses mean the same member, by the name or by one of the URLs. A member that
 * never started has no name.
 */
export function isSameMember(a: MemberAddress, b: MemberAddress): boolean {
  return (a.name !== "" && a.name === b.name) || a.peerUrls.some((url) => b.peerUrls.includes(url));
}

export function isListed(list: WantedList, member: MemberAddress): boolean {
  return list.addresses.some((address) => isSameMember(address, member));
}

/**
 * Provides the current list. If the file becomes unreadable or invalid, the last valid list stays
 * in use.
 */
export class ListSource {
  readonly #read: () => Promise<WantedList>;
  #list: WantedList;
  #fault: string | undefined;

  private constructor(read: () => Promise<WantedList>, list: WantedList) {
    this.#read = read;
    this.#list = list;
  }

  /** Reads the list for the first time. Unlike `refresh`, it passes on any error of `read`. */
  static async open(read: () => Promise<WantedList>): Promise<ListSource> {
    return new ListSource(read, await read());
  }

  get list(): WantedList {
    return this.#list;
  }

  /** Why the last reading failed; undefined if it succeeded. */
  get fault(): string | undefined {
    return this.#fault;
  }

  /** Reads the list again, and returns the newest valid list. */
  async refresh(): Promise<WantedList> {
    try {
      this.#list = await this.#read();
      this.#fault = undefined;
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#fault = error.detail;
    }
    return this.#list;
  }
}
