/**
 * Parses the address to which the gRPC client connects: `host`, `host:port`, `[IPv6]:port` or
 * `unix:path`.
 */

export type Target =
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  | { readonly kind: "unix"; readonly path: string };

/** gRPC's default for a target without a port. */
const DEFAULT_PORT = 443;

const UNIX_PREFIX = "unix:";

/** Parses a target. gRPC's prefix `dns:` is accepted and ignored. */
export function parseTarget(text: string): Target {
  if (text.startsWith(UNIX_PREFIX)) {
    // `unix:///path` means the same as `unix:/path`.
    return { kind: "unix", path: text.slice(UNIX_PREFIX.length).replace(/^\/\/(?=\/)/, "") };
  }

  // An address that does not match is used as the host. It is an IPv6 address without brackets, or
  // a name that cannot be resolved.
  const address = withoutDnsPrefix(text);
  const [, bracketedHost, plainHost, port] =
    /^(?:\[(.*)\]|([^:]*))(?::(\d+))?$/.exec(address) ?? [];
  return {
    kind: "tcp",
    host: bracketedHost ?? plainHost ?? address,
    port: port === undefined ? DEFAULT_PORT : Number(port),
  };
}

/** Whether a target names nothing to connect to, as with `http://` or an empty variable. */
export function isEmptyTarget(target: Target): boolean {
  return (target.kind === "tcp" ? target.host : target.path) === "";
}

/** Returns the `:authority` for a target. The server's certificate must be for this name. */
export function authorityOf(text: string): string {
  return text.startsWith(UNIX_PREFIX) ? "localhost" : withoutDnsPrefix(text);
}

/** Removes `dns:` or `dns://resolver/`. */
function withoutDnsPrefix(text: string): string {
  return text.replace(/^dns:(\/\/[^/]*\/)?/, "");
}
