/** Applies `--tls-min-version` and `--tls-max-version` to connections in both directions. */
import type { SecureContextOptions, TLSSocket } from "node:tls";
import { IS_BUN } from "../../base/platform/node/runtime.ts";
import type { TlsSettings } from "./settings.ts";

type VersionSettings = Pick<TlsSettings, "minVersion" | "maxVersion">;

/** Node's names of the versions, by their names in etcd's flags. */
const NODE_NAMES = { "TLS1.2": "TLSv1.2", "TLS1.3": "TLSv1.3" } as const;

/** Returns the limits as options of Node. Versions before TLS 1.2 are always disabled, as in etcd. */
export function versionsOf({
  minVersion = "TLS1.2",
  maxVersion,
}: VersionSettings): Pick<SecureContextOptions, "minVersion" | "maxVersion"> {
  if (maxVersion === undefined) return { minVersion: NODE_NAMES[minVersion] };
  return { minVersion: NODE_NAMES[minVersion], maxVersion: NODE_NAMES[maxVersion] };
}

/**
 * Returns why the version of an established connection is not allowed, or undefined if it is. Only
 * Bun needs this check: it ignores the limits, which Node enforces in the handshake.
 */
export function versionProblem(socket: TLSSocket, settings: VersionSettings): string | undefined {
  if (!IS_BUN) return undefined;
  const { minVersion = "TLSv1.2", maxVersion = "TLSv1.3" } = versionsOf(settings);
  const version = socket.getProtocol() ?? "no version";
  // The names sort like the versions.
  if (version >= minVersion && version <= maxVersion) return undefined;
  return `tls: the connection uses ${version}, but only ${minVersion} to ${maxVersion} are allowed`;
}
