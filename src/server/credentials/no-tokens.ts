/**
 * The tokens for an empty `--auth-token`: none is issued, and none is valid. Clients cannot log in
 * with a password. So while authentication is enabled, a client needs a certificate that names its
 * user.
 */
import type { Tokens } from "../auth/credentials.ts";
import { AuthError } from "../auth/errors.ts";

export class NoTokens implements Tokens {
  newPrefix(): string {
    return "";
  }

  assign(): string {
    return "";
  }

  issue(): Promise<string> {
    // etcd returns this error whether the password is right or not.
    return Promise.reject(
      new AuthError("AUTH_FAILED", "this member issues no tokens: --auth-token is empty"),
    );
  }

  find(): undefined {
    return undefined;
  }

  peek(): undefined {
    return undefined;
  }

  indexOf(): number {
    return 0;
  }

  invalidate(): void {}

  enable(): void {}

  disable(): void {}

  onTick(): void {}
}
