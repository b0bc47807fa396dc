/**
 * Lets a test server replace its member while clients stay connected.
 *
 * The client port is served once, with the `MemberServices` of this class. These forward each call
 * to the current member. Calls are short, but streams of watches and of lease renewals outlast a
 * member. After a restart they end, as with a real etcd. After a reset they stay open and move to
 * the new member. Their watchers are then canceled with a reason, because the old revisions mean
 * nothing in the new data.
 */
import type { CallContext } from "../server/member/contract.ts";
import type { MemberServices } from "../server/member/services.ts";
import type {
  WatchStream,
  WatchStreamOptions,
  WatchStreamReceiver,
} from "../server/member/watches/watch-contract.ts";
import { ForwardedWatchStream } from "./forwarded-watch-stream.ts";

export class CurrentMember {
  /** The services to serve on the client port. */
  readonly services: MemberServices;
  #member: MemberServices;
  readonly #watchStreams = new Set<ForwardedWatchStream>();
  readonly #renewalStreams = new Set<ForwardedRenewalStream>();

  constructor(member: MemberServices) {
    this.#member = member;
    // The API may keep a reference to a part such as `reads`, so each part forwards by itself. The
    // first four fields are the same for all members that replace each other.
    this.services = {
      memberId: member.memberId,
      clusterId: member.clusterId,
      name: member.name,
      limits: member.limits,
      reads: forwardTo(() => this.#member.reads),
      writes: forwardTo(() => this.#member.writes),
      leases: forwardTo(() => this.#member.leases),
      cluster: forwardTo(() => this.#member.cluster),
      maintenance: forwardTo(() => this.#member.maintenance),
      files: forwardTo(() => this.#member.files),
      auth: forwardTo(() => this.#member.auth),
      access: forwardTo(() => this.#member.access),
      requests: forwardTo(() => this.#member.requests),
      leadership: forwardTo(() => this.#member.leadership),
      ownVersion: forwardTo(() => this.#member.ownVersion),
      watches: {
        open: (receiver, options, context) => this.#openWatchStream(receiver, options, context),
      },
      streams: { add: (requiresLeader, end) => this.#addRenewalStream(requiresLeader, end) },
    };
  }

  /** Switches to a member with the same data. The old member's stop ends the open streams. */
  replaceAfterRestart(member: MemberServices): void {
    this.#member = member;
  }

  /**
   * Switches to a member with the same IDs but other data, and moves the open streams to it. Call
   * it before the old member stops.
   */
  replaceAfterReset(member: MemberServices): void {
    this.#member = member;
    for (const stream of this.#renewalStreams) stream.attachTo(member);
    for (const stream of this.#watchStreams) stream.attachTo(member);
  }

  /** Sends nothing more on the open watch streams. To their clients they still seem open. */
  muteWatches(): void {
    for (const stream of this.#watchStreams) stream.mute();
  }

  #openWatchStream(
    receiver: WatchStreamReceiver,
    options: WatchStreamOptions,
    context?: CallContext,
  ): WatchStream {
    const stream = new ForwardedWatchStream(receiver, options, context, () =>
      this.#watchStreams.delete(stream),
    );
    this.#watchStreams.add(stream);
    stream.attachTo(this.#member);
    return stream;
  }

  /** Registers a stream that the member may end. Returns the function that unregisters it. */
  #addRenewalStream(requiresLeader: boolean, end: (error: unknown) => void): () => void {
    const stream = new ForwardedRenewalStream(requiresLeader, (error) => {
      this.#renewalStreams.delete(stream);
      end(error);
    });
    this.#renewalStreams.add(stream);
    stream.attachTo(this.#member);
    return () => {
      this.#renewalStreams.delete(stream);
      stream.detach();
    };
  }
}

/** Returns an object that looks up each property in `currentTarget()` at the time of its use. */
function forwardTo<Target extends object>(currentTarget: () => Target): Target {
  const handler: ProxyHandler<object> = {
    get(_placeholder, name) {
      const target = currentTarget();
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === "function" ? (value.bind(target) as unknown) : value;
    },
  };
  return new Proxy({}, handler) as Target;
}

/**
 * The registration of a stream of lease renewals, through which a member ends the stream when it
 * stops or loses its leader. Only the member to which it is attached can end it.
 */
class ForwardedRenewalStream {
  readonly #requiresLeader: boolean;
  readonly #end: (error: unknown) => void;
  #member: MemberServices | undefined;
  #unregister: (() => void) | undefined;

  constructor(requiresLeader: boolean, end: (error: unknown) => void) {
    this.#requiresLeader = requiresLeader;
    this.#end = end;
  }

  attachTo(member: MemberServices): void {
    this.detach();
    this.#member = member;
    this.#unregister = member.streams.add(this.#requiresLeader, (error) => {
      if (this.#member === member) this.#end(error);
    });
  }

  detach(): void {
    this.#unregister?.();
  }
}
