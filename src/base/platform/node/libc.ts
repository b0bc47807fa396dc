/**
 * Calls system functions that Node does not offer, in the C library that Node itself uses.
 *
 * The calls go through koffi, a foreign function interface. Walnut depends only on koffi's native
 * part, which is a separate package for each platform, and loads it at its first use. koffi's main
 * package is avoided, because it would start a compiler where it finds no native part.
 */
import { constants } from "node:os";
import { getSystemErrorName } from "node:util";
import { KOFFI_VERSION } from "./koffi-version.ts";
import { loadNativePackage } from "./own-files.ts";

/**
 * A C function. Its arguments must have the types of its declaration. `async` runs it in the thread
 * pool, and takes a callback as its last argument.
 */
export interface NativeFunction {
  (...args: readonly unknown[]): number;
  async(...args: readonly unknown[]): void;
}

/** The part of koffi's interface that Walnut uses. */
interface Koffi {
  readonly version: string;
  load(path: null): { func(signature: string): NativeFunction };
  struct(fields: Readonly<Record<string, string>>): unknown;
  struct(name: string, fields: Readonly<Record<string, string>>): unknown;
  pointer(type: unknown): unknown;
  errno(): number;
  address(bytes: Uint8Array): bigint;
  /** Returns a view of the memory at an address, without a copy. */
  view(address: number, bytes: number): ArrayBuffer;
}

export interface CLibrary {
  readonly koffi: Koffi;
  /** Returns a function, given its declaration in C. */
  readonly declare: (signature: string) => NativeFunction;
  /** Returns the name of the last error (`errno`) on this thread, such as `EAGAIN`. */
  readonly errorName: () => string;
}

/** The package with the native part for this platform, as `npm install` expects it. */
export const KOFFI_PACKAGE = `@koromix/koffi-${process.platform}-${process.arch}`;

/** The architectures on which Linux's `off_t` has 64 bits. */
const WIDE_OFFSETS: ReadonlySet<string> = new Set([
  "x64",
  "arm64",
  "riscv64",
  "loong64",
  "ppc64",
  "s390x",
]);

/**
 * Returns whether this is Linux with file offsets of 64 bits. Elsewhere, the type of an offset may
 * differ from the type in a declaration.
 */
function hasWideOffsets(): boolean {
  return process.platform === "linux" && WIDE_OFFSETS.has(process.arch);
}

/** Returns the name of an error number. Node's own function lacks some names, such as `ENOLCK`. */
export function errorNameOf(errno: number): string {
  const name = getSystemErrorName(-errno);
  if (name.startsWith("E")) return name;
  const constant = Object.entries(constants.errno).find(([, number]) => number === errno);
  return constant?.[0] ?? name;
}

let loaded: CLibrary | undefined;

/**
 * Returns the C library, which the first call loads.
 *
 * @throws Error if the native part is missing, or has another version
 */
export function cLibrary(): CLibrary {
  if (loaded !== undefined) return loaded;
  const koffi = loadNativePackage(KOFFI_PACKAGE) as Koffi;
  if (koffi.version !== KOFFI_VERSION) {
    throw new Error(`found version ${koffi.version}, expected ${KOFFI_VERSION}`);
  }
  // `null` means the libraries that the process has already loaded, which include glibc or musl.
  const library = koffi.load(null);
  loaded = {
    koffi,
    declare: (signature) => library.func(signature),
    errorName: () => errorNameOf(koffi.errno()),
  };
  return loaded;
}

/**
 * Returns a getter for a C function that Walnut can do without. The getter declares the function at
 * its first call. It returns undefined unless this is 64-bit Linux, the native part is installed,
 * and the C library has the function.
 */
export function optionalLinuxFunction(signature: string): () => NativeFunction | undefined {
  let hasTried = false;
  let declared: NativeFunction | undefined;
  return () => {
    if (hasTried) return declared;
    hasTried = true;
    try {
      if (hasWideOffsets()) declared = cLibrary().declare(signature);
    } catch {
      // This is no error, because each caller has a slower way without the function.
    }
    return declared;
  };
}
