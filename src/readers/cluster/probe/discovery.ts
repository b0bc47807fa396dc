/**
 * Finds the URL at which each member of a member list can be reached, for `walnut doctor`, `walnut
 * top` and `walnut open`. It does no I/O: the caller asks the URLs.
 *
 * The advertised URLs cannot be trusted. With k0s, every member advertises
 * `https://127.0.0.1:2379`, and with many Compose files `http://0.0.0.0:2379`. A member also has
 * more addresses than it advertises. So a URL belongs to the member whose ID is in its response. If
 * a URL does not respond, a member is blamed for that only if no other member advertises the URL.
 */
import type { Member } from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import { parseEndpoint } from "../../../client/endpoint.ts";

/** A member of the list, with the client URLs that it advertises. */
export interface Advertised {
  /** The member's ID in hexadecimal. */
  readonly id: string;
  readonly clientUrls: readonly string[];
}

/** A URL that was asked. */
export interface Contact {
  readonly url: string;
  /** The member of this cluster that has responded at the URL, if any has. */
  readonly memberId: string | undefined;
}

/** Where a member was found. `tried` has the contacts at the URLs that only this member advertises. */
export type Whereabouts<AskedContact> =
  /** The member has responded at `contact`. */
  | { readonly kind: "answers"; readonly contact: AskedContact }
  /** Each of the member's URLs is advertised by another member, too. */
  | { readonly kind: "shared" }
  /** Other members of the list respond at the member's `urls`. That says nothing about this member. */
  | {
      readonly kind: "displaced";
      readonly tried: readonly AskedContact[];
      readonly urls: readonly string[];
    }
  /** The member has not responded at its own URLs, or has none. */
  | { readonly kind: "silent"; readonly tried: readonly AskedContact[] };

export function advertisedOf({ ID, clientURLs }: Member): Advertised {
  return { id: ID.toString(16), clientUrls: clientURLs };
}

/**
 * Finds a member among the URLs that were asked.
 *
 * @param members the whole member list, including `member`
 */
export function locate<AskedContact extends Contact>(
  member: Advertised,
  members: readonly Advertised[],
  contacts: readonly AskedContact[],
): Whereabouts<AskedContact> {
  const contact = contacts.find(({ memberId }) => memberId === member.id);
  if (contact !== undefined) return { kind: "answers", contact };

  const ownUrls = member.clientUrls.filter((url) => advertisersOf(url, members).length <= 1);
  if (ownUrls.length === 0 && member.clientUrls.length > 0) return { kind: "shared" };

  const tried = contacts.filter(({ url }) => ownUrls.some((ownUrl) => isSameAddress(ownUrl, url)));
  const isDisplaced =
    tried.length > 0 && tried.every(({ memberId }) => members.some(({ id }) => id === memberId));
  return isDisplaced ? { kind: "displaced", tried, urls: ownUrls } : { kind: "silent", tried };
}

/** Returns the client URLs of the members that have responded at none of the contacts. */
export function urlsOfMissing(
  members: readonly Advertised[],
  contacts: readonly Contact[],
): string[] {
  const missingMembers = members.filter(
    ({ id }) => !contacts.some(({ memberId }) => memberId === id),
  );
  return [...new Set(missingMembers.flatMap(({ clientUrls }) => clientUrls))];
}

/** Returns the members that advertise the address of `url`. */
export function advertisersOf<ListedMember extends Advertised>(
  url: string,
  members: readonly ListedMember[],
): ListedMember[] {
  return members.filter(({ clientUrls }) =>
    clientUrls.some((clientUrl) => isSameAddress(clientUrl, url)),
  );
}

/** Whether two URLs have the same host and port, or the same socket. Their schemes may differ. */
export function isSameAddress(a: string, b: string): boolean {
  return parseEndpoint(a).target === parseEndpoint(b).target;
}
