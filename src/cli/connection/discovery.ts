/**
 * Finds the endpoints of a cluster in DNS, for `--discovery-srv`. The SRV records of
 * `_etcd-client-ssl._tcp.DOMAIN` list the HTTPS endpoints, and those of `_etcd-client._tcp.DOMAIN`
 * the HTTP endpoints.
 */
import type { CommandIo } from "../io/command-io.ts";
import { CommandFailure, ExitCode } from "../io/failure.ts";

const SERVICES = [
  { scheme: "https", service: "etcd-client-ssl" },
  { scheme: "http", service: "etcd-client" },
] as const;

/**
 * Returns the URLs of the endpoints: first those with HTTPS, then those with HTTP, each ordered by
 * priority and weight. The result is empty if all endpoints are insecure and were skipped.
 *
 * @param serviceSuffix if not empty, it is appended to both service names, as in
 *   `_etcd-client-NAME`
 * @param allowsInsecure whether HTTP endpoints are accepted. Otherwise each is skipped with a
 *   warning.
 * @throws CommandFailure if the lookups of both services fail
 */
export async function discoverEndpoints(
  domain: string,
  serviceSuffix: string,
  allowsInsecure: boolean,
  io: Pick<CommandIo, "resolveSrv" | "err">,
): Promise<string[]> {
  const suffix = serviceSuffix === "" ? "" : `-${serviceSuffix}`;
  const lookupErrors: string[] = [];
  const endpoints: string[] = [];
  for (const { scheme, service } of SERVICES) {
    const result = await io.resolveSrv(`_${service}${suffix}._tcp.${domain}`);
    if (typeof result === "string") {
      lookupErrors.push(result);
      continue;
    }

    const records = result.toSorted((a, b) => a.priority - b.priority || b.weight - a.weight);
    for (const { target, port } of records) {
      const endpoint = `${scheme}://${target}.:${port}`;
      if (scheme === "https" || allowsInsecure) {
        endpoints.push(endpoint);
      } else {
        io.err(`ignoring discovered insecure endpoint ${JSON.stringify(endpoint)}\n`);
      }
    }
  }

  if (lookupErrors.length === SERVICES.length) {
    throw new CommandFailure(ExitCode.error, `dns lookup errors: ${lookupErrors.join(" and ")}`);
  }
  return endpoints;
}
