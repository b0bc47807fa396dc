/**
 * Finds out under which name the program was started. The packages install `etcd`, `etcdctl` and
 * `etcdutl` as links to `walnut`, and the program behaves a little differently under each name.
 */
import { basename } from "node:path";

/**
 * Returns which of etcd's programs this process stands in for: `client` for etcdctl and etcdutl,
 * `server` for etcd, and undefined under any other name.
 */
export function standsInFor(): "server" | "client" | undefined {
  const names = programNames();
  if (names.some((name) => /^etcd(ctl|utl)/.test(name))) return "client";
  if (names.some((name) => name.startsWith("etcd"))) return "server";
  return undefined;
}

/** Returns which client the program imitates where the two differ, as in the output of `version`. */
export function clientName(): "etcdctl" | "etcdutl" {
  return programNames().some((name) => name.startsWith("etcdutl")) ? "etcdutl" : "etcdctl";
}

/** The single executable has its name in `argv0`. A script has its name in the word after Node's. */
function programNames(): string[] {
  return [process.argv0, process.argv[1] ?? ""].map((path) => basename(path));
}
