/** Endpoints as users write them: `host:port`, `http://host:port`, `https://host:port`, `unix://path`. */

/** A parsed endpoint. */
export interface Endpoint {
  /** As given by the user. */
  readonly text: string;
  /** In the gRPC library's format. */
  readonly target: string;
  /** Whether to use TLS; undefined when the client's settings decide. */
  readonly secure: boolean | undefined;
}

/** Parses an endpoint as users write it. Never fails: a text of another form is used as an address. */
export function parseEndpoint(text: string): Endpoint {
  const trimmed = text.trim();
  const match = /^(https?|unixs?):\/\/(.*)$/.exec(trimmed);
  if (match === null) return { text: trimmed, target: trimmed, secure: undefined };
  const [, scheme, rest] = match as unknown as [string, string, string];
  const address = rest.replace(/\/$/, "");
  const secure = scheme.endsWith("s") ? true : scheme === "http" ? false : undefined;
  return { text: trimmed, target: scheme.startsWith("unix") ? `unix:${address}` : address, secure };
}

const withoutLastComma = (list: unknown): string => String(list).replace(/,\s*$/, "");

/** Splits a list as in `ETCDCTL_ENDPOINTS`. The path of a socket may have commas. */
export const splitEndpoints = (given: unknown): string[] =>
  [given].flat().flatMap((each) => withoutLastComma(each).split(/(?<!^unix.*),\s*|,(?=unix)/));
