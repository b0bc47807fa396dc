/**
 * The code that the worker thread evaluates. In the source it only imports `main.ts`.
 *
 * A program may bundle Walnut into its own single file, and then there is no other file that a
 * thread could load. So in the package, this module is replaced with a module that contains all of
 * the thread's code as a string (`scripts/bundle/thread-code.ts`).
 */
export const THREAD_CODE = `import(${JSON.stringify(new URL("main.ts", import.meta.url).href)})`;
