/**
 * Parses the query parameters with which the web page of `walnut open` requests a view, which is a
 * named JSON object (`views.ts`).
 */
import { bytesOfId } from "./name.ts";

/** A view with its parameters, as in the address `api/keys?key=…`. */
export interface ViewRequest {
  readonly view: string;
  readonly parameters: URLSearchParams;
}

/**
 * Returns a parameter that is a whole number of at most 15 digits. Returns `fallback` if the
 * parameter is missing, and undefined if it is no such number.
 */
export function numberParameter(
  parameters: URLSearchParams,
  name: string,
  fallback?: number,
): number | undefined {
  const text = parameters.get(name);
  if (text === null) return fallback;
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/**
 * Returns a parameter that is the ID of a key or prefix. A missing parameter is the empty prefix.
 * Returns undefined if the ID is invalid.
 */
export function keyParameter(parameters: URLSearchParams, name: string): Uint8Array | undefined {
  return bytesOfId(parameters.get(name) ?? "");
}
