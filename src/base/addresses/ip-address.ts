/** The spellings of IP addresses. */

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
const GROUPS = 8;

/**
 * The one spelling of an address, as Go prints it: that of RFC 5952, but an IPv4 address for one that is mapped to IPv6. Undefined for a text that
 * is no address.
 */
export function canonicalAddress(text: string): string | undefined {
  if (IPV4.test(text)) return text;
  const [address = "", ...zone] = text.split("%");
  const groups = groupsOf(address);
  if (groups === undefined) return undefined;
  const full = groups.map((group) => group.toString(16)).join(":");
  if (!full.startsWith("0:0:0:0:0:ffff:")) return [shortened(full), ...zone].join("%");
  return groups
    .slice(-2)
    .flatMap((group) => [group >> 8, group & 0xff])
    .join(".");
}

function groupsOf(address: string): number[] | undefined {
  const last = address.slice(address.lastIndexOf(":") + 1);
  const hex = IPV4.test(last) ? address.slice(0, -last.length) + asTwoGroups(last) : address;
  const halves = hex.split("::").map((half) => (half === "" ? [] : half.split(":")));
  const [before = [], after = []] = halves;
  const omitted = GROUPS - before.length - after.length;
  if (halves.length > 2 || (halves.length === 2 ? omitted < 1 : omitted !== 0)) return undefined;
  const groups = [...before, ...Array.from({ length: omitted }, () => "0"), ...after];
  if (!groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group))) return undefined;
  return groups.map((group) => Number.parseInt(group, 16));
}

function asTwoGroups(ipv4: string): string {
  const [a = 0, b = 0, c = 0, d = 0] = ipv4.split(".").map(Number);
  return `${((a << 8) | b).toString(16)}:${((c << 8) | d).toString(16)}`;
}

/** Omits the first of the longest runs of two or more zeros. */
function shortened(full: string): string {
  const [run] = [...full.matchAll(/\b0(?::0)+\b/g)].sort((a, b) => b[0].length - a[0].length);
  if (run === undefined) return full;
  const [before, after] = [full.slice(0, run.index), full.slice(run.index + run[0].length)];
  return `${before || ":"}${after || ":"}`;
}
