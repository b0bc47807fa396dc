/**
 * The code that the backup's thread runs. In the package this module is replaced with one that has
 * the worker's whole program as text (`scripts/bundle/thread-code.ts`).
 */
export const THREAD_CODE = `import(${JSON.stringify(new URL("main.ts", import.meta.url).href)})`;
