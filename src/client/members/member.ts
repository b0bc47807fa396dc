/** One endpoint of a client: its gRPC channel, and what the client knows about the member behind it. */
import { Channel, type ChannelOptions } from "../../net/channel/channel.ts";
import type { Security } from "../../net/channel/dial.ts";
import type { ClientOptions } from "../client-options.ts";
import type { Endpoint } from "../endpoint.ts";
import type { ConnectionAttempt } from "../unreachable.ts";

/** The shortest interval between keepalive pings. Servers disconnect clients that ping faster. */
const KEEP_ALIVE_MS_MIN = 5_000;

/**
 * A client with several endpoints sends pings by default. A write stays at the member that it was
 * sent to, so if that member's process hangs, only a ping ends a write that has no timeout.
 */
const KEEP_ALIVE_DEFAULT = { keepAliveMs: 10_000, keepAliveTimeoutMs: 5_000 };

export class Member {
  readonly channel: Channel;
  /** The endpoint as the user gave it, but without a user name and a password. */
  readonly name: string;
  /** When a call last failed because of this member, in monotonic milliseconds. */
  failedAt = Number.NEGATIVE_INFINITY;
  /**
   * Why the last call or health probe (`probe.ts`) failed at this member. It is cleared when a
   * check finds that the member serves.
   */
  fault: string | undefined;
  /**
   * Whether the member has responded to no probe since the last search for a healthy member
   * (`search.ts`) began to probe it.
   */
  isSilent = false;

  constructor({ text, target, secure }: Endpoint, options: ClientOptions) {
    const { tls, proxyVariables } = options;
    this.name = target.startsWith("unix:") ? text : withoutUserInfo(text);

    const usesTls = secure ?? tls !== undefined;
    // The code for TLS is imported late, because it takes a while to load and many clients need
    // none.
    const security = async (): Promise<Security> => {
      const { securityOf } = await import("../secure-credentials.ts");
      return securityOf(target, tls);
    };
    this.channel = new Channel({
      target,
      proxyVariables,
      ...(usesTls ? { security } : {}),
      keepAlive: keepAliveOf(options),
    });
  }

  /** The outcome of the last attempt to connect, for an `UnreachableError`. */
  get connectionAttempt(): ConnectionAttempt {
    return { endpoint: this.name, failure: this.channel.failure, proxy: this.channel.proxy };
  }
}

/** Removes `user:password@` from a URL or an address. */
function withoutUserInfo(endpoint: string): string {
  return endpoint.replace(/^(\w+:\/\/)?.*@/, "$1");
}

/** Returns the channel's settings for pings. Without an interval, the channel sends no pings. */
function keepAliveOf(options: ClientOptions): NonNullable<ChannelOptions["keepAlive"]> {
  const defaults: Partial<ClientOptions> = options.endpoints.length > 1 ? KEEP_ALIVE_DEFAULT : {};
  const { keepAliveMs = defaults.keepAliveMs } = options;
  const { keepAliveTimeoutMs = defaults.keepAliveTimeoutMs } = options;
  return {
    ...(keepAliveMs === undefined ? {} : { intervalMs: Math.max(keepAliveMs, KEEP_ALIVE_MS_MIN) }),
    ...(keepAliveTimeoutMs === undefined ? {} : { timeoutMs: keepAliveTimeoutMs }),
  };
}
