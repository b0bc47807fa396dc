/**
 * Parses a file that lists the members of a cluster. Each item is `NAME=ADDRESS`, and line ends or
 * commas separate the items. A `#` at the start of a line or after a space begins a comment.
 *
 * An address is a peer URL, as in `--initial-cluster`. A member with TLS can also use the short
 * forms `HOST` and `HOST:CLIENT_PORT:PEER_PORT`. A single port is rejected, because it could be the
 * client port or the peer port.
 */
import { hostOfUrl, isLoopback, listeningHost } from "./addresses.ts";
import { parseInitialCluster } from "./initial-cluster.ts";
import { isMalformedAddress } from "./ip-address.ts";
import { parsePeerUrls } from "./peer-urls.ts";

/** etcd's default ports. */
const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;
const PORT_MAX = 65_535;

/** A member as the file lists it. */
export interface ListedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** The default port, unless the member's address has the short form with two ports. */
  readonly clientPort: number;
}

/** Throws the caller's error, with a clause that says what is wrong with the file. */
type Reject = (reason: string) => never;

/** `HOST` or `HOST:CLIENT_PORT:PEER_PORT`. An IPv6 address is in brackets. */
const SHORT_ADDRESS = /^(\[[\da-f:.]+\]|[\w-]+(?:\.[\w-]+)*\.?)(?::(\d+):(\d+))?$/i;

/**
 * Patterns of names that are rejected, each with its advice. etcd accepts any name. But these names
 * contain remains of another syntax, and would name a member that does not exist.
 */
const NAME_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [
    /[\ufffd\p{Cc}\p{Cf}]/u,
    "has an invalid or invisible character: type it again, and save the file as UTF-8",
  ],
  [/^["'`„‚\p{Pi}\p{Pf}]/u, "has quotes: remove them"],
  [
    /^(?:[;#!%*+>|•·\p{Pd}]|\/[/*]|\d+[.)]\s|[^\p{L}\p{N}]+\s|(?:rem|export)\s)|:\s/iu,
    "has something before the name: begin the line with the name, or with # for a comment",
  ],
  [/[:+<>]$/, "has something after the name: write NAME=HOST or NAME=URL"],
];

/** Returns the members in the order of the file. Calls `reject` for the first mistake that it finds. */
export function parseMemberList(content: string, reject: Reject): ListedMember[] {
  const lines = content.split(/\r\n?|\n/).map((line) => line.replace(/(^|\s)#.*/, ""));
  checkNames(lines, reject);

  // Convert each address to a peer URL. Only a short address also gives a client port.
  const clientPorts = new Map<string, number>();
  const urlsByName = parseInitialCluster(lines.join(","), (item, itemText) => {
    if (itemText.trim() === "") return undefined;
    const name = item.name.trim();
    const address = item.url.trim();
    if (name === "" || address === "") reject(`${quote(itemText)} is not name=URL or name=HOST`);

    const shortAddress = maybeShortAddress(address);
    if (shortAddress === undefined) return { name, url: mustPeerUrl(address, itemText, reject) };

    if (clientPorts.has(name)) reject(`it has ${name} twice; each member needs its own name`);
    const { host, clientPort, peerPort } = shortAddress;
    const arePortsValid = isPort(clientPort) && isPort(peerPort) && clientPort !== peerPort;
    if (!arePortsValid) reject(`${name} needs two different ports from 1 to ${PORT_MAX}`);
    clientPorts.set(name, clientPort);
    return { name, url: `https://${host}:${peerPort}` };
  });

  const urls = [...urlsByName.values()].flat();
  if (urls.length === 0) reject("it names no member; write one name=URL for each");
  const repeatedUrl = firstRepeated(urls);
  if (repeatedUrl !== undefined) {
    reject(`it has ${repeatedUrl} twice; each member needs its own URL`);
  }

  const members = [...urlsByName].map(([name, peerUrls]) => ({
    name,
    peerUrls,
    clientPort: clientPorts.get(name) ?? CLIENT_PORT,
  }));
  // A list with only peer URLs is a value of `--initial-cluster`. It has no client ports, and etcd
  // accepts any host in it, so its addresses are not checked further.
  if (clientPorts.size > 0) {
    checkAddresses(members, (member) => clientPorts.has(member.name), reject);
  }
  return members;
}

interface ShortAddress {
  readonly host: string;
  readonly clientPort: number;
  readonly peerPort: number;
}

/** Parses the short form of an address. The ports are not checked. */
function maybeShortAddress(address: string): ShortAddress | undefined {
  const match = SHORT_ADDRESS.exec(address);
  if (match === null) return undefined;
  const [, host, clientPort = CLIENT_PORT, peerPort = PEER_PORT] = match;
  return { host: host!, clientPort: Number(clientPort), peerPort: Number(peerPort) };
}

/** Returns an address as a normalized peer URL, or rejects the item. */
function mustPeerUrl(address: string, itemText: string, reject: Reject): string {
  const parsed = parsePeerUrls([address]);
  if (!("fault" in parsed)) return parsed.urls[0]!;

  const isMeantAsUrl = address.includes("//");
  if (isMeantAsUrl) reject(parsed.fault);
  const validForms =
    "write HOST, or HOST:CLIENT_PORT:PEER_PORT with both ports, or a peer URL, whose scheme must be http or https";
  reject(`${quote(itemText.trim())}: ${validForms}`);
}

/** Rejects the first name that matches one of `NAME_MISTAKES`. */
function checkNames(lines: readonly string[], reject: Reject): void {
  for (const [lineIndex, line] of lines.entries()) {
    const items = line.split(",").filter((item) => item.includes("="));
    for (const item of items) {
      const name = item.slice(0, item.indexOf("=")).trim();
      for (const [pattern, advice] of NAME_MISTAKES) {
        if (pattern.test(name)) reject(`line ${lineIndex + 1}: ${quote(name)} ${advice}`);
      }
    }
  }
}

/** Rejects a URL that would be used twice, and a host that the other members cannot reach. */
function checkAddresses(
  members: readonly ListedMember[],
  hasClientPort: (member: ListedMember) => boolean,
  reject: Reject,
): void {
  const urls = members.flatMap((member) =>
    hasClientPort(member) ? [clientUrlOf(member), ...member.peerUrls] : member.peerUrls,
  );
  const sharedUrl = firstRepeated(urls);
  if (sharedUrl !== undefined) {
    reject(`two members would use ${sharedUrl}: give each HOST:CLIENT_PORT:PEER_PORT`);
  }

  const unreachableHost = maybeUnreachableHost(urls.flatMap((url) => hostOfUrl(url) ?? []));
  if (unreachableHost !== undefined) {
    reject(`${unreachableHost} is not an address at which the other members can reach a member`);
  }
}

/**
 * Finds a wildcard such as `0.0.0.0`, a malformed IP address, or a loopback address in a cluster
 * that spans several machines.
 */
function maybeUnreachableHost(hosts: readonly string[]): string | undefined {
  const invalidHost = hosts.find(
    (host) => listeningHost(host) === undefined || isMalformedAddress(host),
  );
  if (invalidHost !== undefined) return invalidHost;
  const isOneMachine = hosts.every(isLoopback);
  return isOneMachine ? undefined : hosts.find(isLoopback);
}

function isPort(port: number): boolean {
  return port >= 1 && port <= PORT_MAX;
}

function firstRepeated(urls: readonly string[]): string | undefined {
  return urls.find((url, position) => urls.indexOf(url) !== position);
}

/** Quotes the beginning of a text from the file, for an error message. */
function quote(text: string): string {
  return JSON.stringify(text.slice(0, 100));
}

/**
 * Returns the URL at which a member that runs with `--cluster-dir` serves clients: its client port
 * at the host of its first peer URL, with TLS.
 */
export function clientUrlOf({ peerUrls, clientPort }: ListedMember): string {
  return peerUrls[0]!.replace(/^http:/, "https:").replace(/\d*$/, String(clientPort));
}

/** Formats the members as a value of `--initial-cluster`. */
export function initialClusterOf(members: readonly ListedMember[]): string {
  return members.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join(",");
}
