/**
 * Creates the password hasher and the tokens of a real member, which implement the interfaces of
 * `auth/credentials.ts`: bcrypt, and the kind of token that `--auth-token` selects.
 */
import { createHash } from "node:crypto";
import type { Credentials, Tokens } from "../auth/credentials.ts";
import { SimpleTokens } from "../auth/simple-tokens.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { type AuthTokenSettings, parseAuthToken } from "./auth-token.ts";
import { BcryptHasher } from "./bcrypt-hasher.ts";
import { NoTokens } from "./no-tokens.ts";

/** The values of etcd's flags `--auth-token`, `--auth-token-ttl` and `--bcrypt-cost`. */
export interface CredentialsOptions {
  readonly authToken: string;
  /** The time to live of a simple token after its last use. */
  readonly authTokenTtlSeconds: number;
  readonly bcryptCost: number;
}

/** @throws CredentialsError when tokens cannot be created or verified with these options */
export async function openCredentials(
  platform: Pick<Platform, "clock" | "random" | "log">,
  options: CredentialsOptions,
): Promise<Credentials> {
  const settings = parseAuthToken(options.authToken);
  return {
    hasher: new BcryptHasher({ cost: options.bcryptCost }),
    tokens: await createTokens(platform, settings, options.authTokenTtlSeconds),
  };
}

async function createTokens(
  { clock, random, log }: Pick<Platform, "clock" | "random" | "log">,
  settings: AuthTokenSettings,
  ttlSeconds: number,
): Promise<Tokens> {
  switch (settings.kind) {
    case "simple":
      return new SimpleTokens(clock, random, { ttlSeconds, digestOf });
    case "none":
      log.warn(
        "no tokens are issued: with authentication enabled, clients cannot log in with a password",
        { "auth-token": "" },
      );
      return new NoTokens();
    case "jwt": {
      const { jwt, unknownOptions } = settings;
      if (unknownOptions.length > 0) log.warn("unknown JWT options", { keys: unknownOptions });
      // The code for signed tokens is loaded only by a member that uses them.
      const { JwtTokens } = await import("./jwt-tokens.ts");
      return new JwtTokens({ clock, log }, jwt);
    }
  }
}

function digestOf(token: string): string {
  return createHash("sha256").update(token).digest("base64url");
}
