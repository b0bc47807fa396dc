/** What the server version changes in the answers to clients. */
export {};
