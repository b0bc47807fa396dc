/** Detects the JavaScript runtime. */

/** Whether this is Bun, whose TLS is BoringSSL. */
export const IS_BUN = "bun" in process.versions;

/**
 * Whether this is Node itself. Bun and Deno offer its modules, but neither its flags for V8 nor its
 * cache of compiled code.
 */
export const IS_NODE = !IS_BUN && !("deno" in process.versions);
