/**
 * Selects a proxy as etcdctl and etcd do. They read fewer environment variables than gRPC for Node,
 * whose rules Walnut's client follows.
 */
import type { Environment } from "../../net/channel/proxy.ts";

/**
 * Returns the variables that the client may use: only `HTTPS_PROXY` and `NO_PROXY`, whether or not
 * the server uses TLS. As in Go, an upper-case name takes precedence over its lower-case form.
 */
export function proxyVariables(environment: Environment): Environment {
  const { HTTPS_PROXY, https_proxy, NO_PROXY, no_proxy } = environment;
  return {
    HTTPS_PROXY: withoutTls(HTTPS_PROXY || https_proxy || ""),
    NO_PROXY: NO_PROXY || no_proxy,
  };
}

/**
 * Turns an `https://` URL into an `http://` URL with the same port, because etcdctl sends CONNECT
 * without TLS even to such a proxy.
 */
function withoutTls(proxyUrl: string): string {
  if (!/^https:\/\//i.test(proxyUrl) || !URL.canParse(proxyUrl)) return proxyUrl;
  const { username, password, hostname, port } = new URL(proxyUrl);
  return `http://${username}:${password}@${hostname}:${port || 443}`;
}
