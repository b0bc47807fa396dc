/**
 * Finds out as which user `walnut auth import` runs, so that `checkSteps` can reject changes that
 * would lock that user out.
 */
import { X509Certificate } from "node:crypto";
import type { ClientOptions } from "../../../client/client.ts";

/**
 * Returns the name of the user that a server sees, or undefined if the options do not reveal it. A
 * token takes precedence, but does not reveal its user. Next comes a password, and last the common
 * name of the client's certificate.
 */
export function maybeCallerOf({ token, user, tls }: ClientOptions): string | undefined {
  if (token !== undefined) return undefined;
  if (user !== undefined && user.password !== "") return user.name;
  if (tls?.cert === undefined) return undefined;
  const commonName = new X509Certificate(tls.cert).toLegacyObject().subject?.CN;
  return typeof commonName === "string" ? commonName : undefined;
}
