/**
 * Looks up SRV records like Go's resolver: a name without a final dot is also tried with the
 * domains of the search list in /etc/resolv.conf. Node's resolver uses every name unchanged.
 */
import type { SrvRecord } from "node:dns";
import { resolveSrv } from "node:dns/promises";
import {
  candidatesOf,
  type ResolverSettings,
  systemSettings,
  withoutDot,
} from "./resolver-config.ts";

/**
 * Returns the records of the first candidate name that has any.
 *
 * @throws the resolver's error for the original name, if no candidate has records
 */
export async function lookUpSrv(
  name: string,
  settings: ResolverSettings = systemSettings(),
  resolve: (name: string) => Promise<SrvRecord[]> = resolveSrv,
): Promise<SrvRecord[]> {
  const failures = new Map<string, Error>();
  for (const candidate of candidatesOf(name, settings)) {
    try {
      const records = await resolve(candidate);
      if (records.length > 0) return records;
    } catch (error) {
      failures.set(candidate, error as Error);
    }
  }
  throw failures.get(withoutDot(name)) ?? new Error(`querySrv ENOTFOUND ${name}`);
}
