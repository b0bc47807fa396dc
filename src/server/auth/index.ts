/** Authentication and authorization: users, roles, tokens, and permissions. */
export * from "./auth-tables.js";
export * from "./caller.js";
export * from "./credentials.js";
export * from "./denied-calls.js";
export * from "./errors.js";
export * from "./permitted-ranges.js";
export * from "./request-checks.js";
export * from "./simple-tokens.js";
