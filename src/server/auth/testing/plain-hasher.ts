/** A hasher without cost and without security, for tests and the simulation. */
import { utf8FromText } from "../../../base/binary/text.js";
import { equalBytes } from "../../../base/binary/bytes.js";
import type { PasswordHasher } from "../credentials.js";

const hashOf = (password: string): Uint8Array => utf8FromText(`plain:${password}`);

export const plainHasher: PasswordHasher = {
  hash: (password) => Promise.resolve(hashOf(password)),
  matches: (password, hash) => Promise.resolve(equalBytes(hashOf(password), hash)),
};
