/** Hides secrets in text that is shown to people. */

/** The text that replaces a secret wherever requests, keys or values are shown. */
export const MASK = "***";

/**
 * Matches `://user:password@` in a text, and captures `://user:`. It skips the URLs of unix
 * sockets, and a colon that is followed by a port. A match never reaches into the next URL.
 */
const URL_PASSWORD = /(?<!unixs?)(:\/\/[^\s/:@[]*:)(?!\d+[/,])(?:(?!:\/\/)\S)*@/g;

/** Masks the password of each URL in a text. */
export function maskUrlPasswords(text: string): string {
  return text.replaceAll(URL_PASSWORD, `$1${MASK}@`);
}

/** Masks the password of one endpoint, which need not have a scheme. */
export function maskEndpoint(endpoint: string): string {
  // The path of a socket may contain any character, and has no password.
  if (/^\s*unixs?:/.test(endpoint)) return endpoint;

  // Other text may be a key such as `user:a@example.com`.
  const hasSchemeOrPort = /:\/\/|:\d+\/?$/.test(endpoint);
  if (!hasSchemeOrPort) return endpoint;
  return endpoint.replace(/^((?:[^/:@]*:\/\/)?[^/:@]*:)(?!\/\/).*@/s, `$1${MASK}@`);
}
