/** Recognizes IP addresses, and converts the many spellings of an address to one. */

/** Four numbers from 0 to 255, without leading zeros. */
const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
/** An IPv4 address that is mapped to IPv6, as `URL` prints it: in two hexadecimal groups. */
const MAPPED_IPV4 = /^::ffff:(\w+):(\w+)$/;

/**
 * Returns an IP address as Go prints it, or undefined if the text is not an IP address. IPv6
 * addresses follow RFC 5952, except that a mapped IPv4 address becomes a plain IPv4 address.
 */
export function canonicalAddress(text: string): string | undefined {
  if (IPV4.test(text)) return text;

  // `URL` validates and shortens an IPv6 address, but does not accept a zone such as `%eth0`.
  const [address = "", ...zone] = text.split("%");
  const url = `http://[${address}]`;
  if (!/^[\da-f:.]+$/i.test(address) || !URL.canParse(url)) return undefined;
  const shortened = new URL(url).hostname.slice(1, -1);

  const mapped = MAPPED_IPV4.exec(shortened);
  if (mapped === null) return [shortened, ...zone].join("%");
  const groups = mapped.slice(1).map((group) => Number.parseInt(group, 16));
  return groups.flatMap((group) => [group >> 8, group & 0xff]).join(".");
}

/**
 * Whether a host looks like an IP address, but is not a valid address. An IPv6 address must have no
 * brackets.
 */
export function isMalformedAddress(host: string): boolean {
  if (!host.includes(":")) return /^[\d.]+$/.test(host) && !IPV4.test(host);

  // An IPv6 address may end with an IPv4 address, which counts as two groups.
  const groupsText = host.replace(/(?<=:)[\d.]+$/, (end) => (IPV4.test(end) ? "0:0" : end));
  const halves = groupsText.split("::");
  const groups = halves.filter(Boolean).flatMap((half) => half.split(":"));

  const isComplete = halves.length === 1 && groups.length === 8;
  const isShortened = halves.length === 2 && groups.length < 8;
  if (!isComplete && !isShortened) return true;
  return groups.some((group) => !/^[\da-f]{1,4}$/i.test(group));
}
