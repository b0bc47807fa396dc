/**
 * Loads one of two implementations of bcrypt:
 *
 * - The native part of `@node-rs/bcrypt` hashes in the thread pool. It is a separate package for
 *   each platform, and may be missing.
 * - `bcryptjs` is bundled with Walnut, and works everywhere. It is slower, and blocks the event
 *   loop for up to 100 ms at a time.
 */
import { loadNativePackage } from "../../base/platform/node/own-files.ts";

/** What both implementations provide. Passwords may have up to 72 bytes. */
export interface Bcrypt {
  /** Returns a hash of version 2a, as Go's bcrypt does. */
  hash(password: string, cost: number): Promise<string>;
  verify(password: string, hash: string): Promise<boolean>;
}

/** The part of the native interface that is used here, in the version that package.json asks for. */
interface NativeBcrypt {
  readonly BCRYPT_API_VERSION: number;
  hash(
    password: string,
    cost: number,
    salt: undefined,
    version: string,
    rejectLong: boolean,
  ): Promise<string>;
  verify(password: string, hash: string): Promise<boolean>;
}

const NATIVE_API_VERSION = 2;
/**
 * A platform may have several packages, by C library or compiler. npm installs the package that
 * fits.
 */
const PACKAGE_SUFFIXES = ["", "-gnu", "-musl", "-msvc"];

/** Returns the native implementation, or undefined if it is not installed. */
export function nativeBcrypt(): Bcrypt | undefined {
  for (const suffix of PACKAGE_SUFFIXES) {
    try {
      const native = loadNativePackage(
        `@node-rs/bcrypt-${process.platform}-${process.arch}${suffix}`,
      ) as NativeBcrypt;
      if (native.BCRYPT_API_VERSION !== NATIVE_API_VERSION) continue;
      return {
        hash: (password, cost) => native.hash(password, cost, undefined, "2a", true),
        verify: (password, hash) => native.verify(password, hash),
      };
    } catch {
      // This package is not installed, or is for another C library. Try the next.
    }
  }
  return undefined;
}

/** Loads the implementation in JavaScript. */
export async function portableBcrypt(): Promise<Bcrypt> {
  const { default: bcrypt } = await import("bcryptjs");
  return {
    // bcryptjs makes salts of version 2b. For passwords of up to 72 bytes, 2a is the same
    // algorithm.
    hash: async (password, cost) =>
      bcrypt.hash(password, (await bcrypt.genSalt(cost)).replace("$2b$", "$2a$")),
    // bcryptjs rejects `$2x$`, the prefix of crypt_blowfish's old hashes. The native bcrypt accepts
    // it.
    verify: (password, hash) => bcrypt.compare(password, hash.replace("$2x$", "$2a$")),
  };
}
