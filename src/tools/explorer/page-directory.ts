/**
 * The directory that has the built web page of `walnut open`. `scripts/bundle.ts` writes the
 * directory, and replaces this module in the package, where the path differs.
 */
import { join } from "node:path";

export const PAGE_DIRECTORY: string = join(import.meta.dirname, "../../../dist/package/page");
