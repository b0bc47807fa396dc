/**
 * Reads the version of koffi's native part from Walnut's package.json. The bundler replaces this
 * module by the value itself.
 */
import { createRequire } from "node:module";

const { optionalDependencies } = createRequire(import.meta.url)("../../../../package.json") as {
  readonly optionalDependencies: Readonly<Record<string, string>>;
};

/**
 * The only version that Walnut loads, because the native part has no stable interface of its own.
 * It is the same for all platforms.
 */
export const KOFFI_VERSION: string = optionalDependencies["@koromix/koffi-linux-x64"]!;
