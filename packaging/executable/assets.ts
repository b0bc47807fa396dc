/** The names of the files inside the executable. Those of the bundle keep their names. */
import type { Role } from "../../src/cli/process/role.ts";

/** A package with native code. */
export interface NativePackage {
  readonly name: string;
  readonly project: string;
  /** The library's path in the package. */
  readonly file: string;
}

/** The native packages for a processor, as Node names it. */
export const nativePackages = (arch: string): readonly NativePackage[] => [
  { name: `@koromix/koffi-linux-${arch}`, project: "koffi", file: `linux_${arch}/koffi.node` },
  {
    name: `@node-rs/bcrypt-linux-${arch}-gnu`,
    project: "bcrypt",
    file: `bcrypt.linux-${arch}-gnu.node`,
  },
];

/**
 * JSON: the file name of each package's library, which has its version. It is the name of an asset,
 * too.
 */
export const NATIVE_INDEX = "native.json";

/** The script that a worker thread runs first. */
export const THREAD_PRELUDE = "thread-prelude.cjs";

/** The name of a file's compiled code. */
export const compiledName = (role: Role, file: string): string => `compiled/${role}/${file}`;
