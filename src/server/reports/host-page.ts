/**
 * The JSON page `/walnut/host`, which `walnut doctor` reads. It has facts about a member and its
 * machine that etcd's API does not offer.
 */
import {
  count,
  fits,
  flag,
  list,
  maybeJson,
  object,
  optional,
  text,
} from "../../base/input/json.ts";

export const HOST_PATH = "/walnut/host";

/** The free space of the file system that holds a part of the data directory. */
export interface PartSpace {
  /** The part: `log` for the WAL, or `db`. */
  readonly part: string;
  readonly freeBytes: number;
  /** The space that the part needs to grow the next time. */
  readonly neededBytes: number;
  /** False when no inode is left. */
  readonly canCreateFiles: boolean;
}

/**
 * A peer that asks for a stream, but belongs to another cluster, or to another history of this
 * cluster. Only root gets its address and its URL.
 */
export interface RejectedPeer {
  /** The cluster ID that the peer has sent. */
  readonly clusterId: string;
  /** The address from which the peer connects. */
  readonly address?: string | undefined;
  /** The first URL that the peer advertises. */
  readonly peerUrl?: string | undefined;
}

export interface HostPage {
  /**
   * The peer URLs in the member's settings, which may differ from those in the member list. This is
   * empty if the member has no peer port.
   */
  readonly peerUrls: readonly string[];
  /**
   * The free space for each part of the data directory. This is empty if the file system does not
   * report its space.
   */
  readonly space: readonly PartSpace[];
  /** The rejected peers that are still trying to connect. Earlier releases do not report them. */
  readonly rejectedPeers?: readonly RejectedPeer[] | undefined;
  /**
   * Whether the member has found that the pages of `db` do not match their page checksum. Earlier
   * releases have no such checksum.
   */
  readonly hasWrongSum?: boolean | undefined;
  /** Whether a read or a check of the member has met a damaged page in `db`. */
  readonly hasDamagedPage?: boolean | undefined;
}

const readPartSpace = object<PartSpace>({
  part: text,
  freeBytes: count,
  neededBytes: count,
  canCreateFiles: flag,
});
const readRejectedPeer = object<RejectedPeer>({
  clusterId: text,
  address: optional(text),
  peerUrl: optional(text),
});
const readHostPage = object<HostPage>({
  peerUrls: list(text),
  space: list(readPartSpace),
  rejectedPeers: optional(list(readRejectedPeer)),
  hasWrongSum: optional(flag),
  hasDamagedPage: optional(flag),
});

/** Parses the page. Returns null for any other body, such as the error page of a proxy. */
export function parseHostPage(body: string): HostPage | null {
  const page = maybeJson(body);
  return fits(readHostPage, page) ? (page as HostPage) : null;
}
