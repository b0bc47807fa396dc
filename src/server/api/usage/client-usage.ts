/**
 * Connects a member's client ports to `server/usage/`. There is one `ClientUsage` for each member.
 *
 * It gives calls their accounts (`call-account.ts`), and owns what those accounts share: the
 * figures of the last minute, the fair queue and the request log. It also serves the figures as the
 * page `/walnut/usage`.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import { runToCompletion } from "../../../base/cooperative-task.ts";
import type { Call, ConnectionMeters, MeterFactory } from "../../../net/grpc/handler.ts";
import { type HttpAnswer, type HttpRequest, plainAnswer } from "../../../net/http/messages.ts";
import type { MemberServices } from "../../member/services.ts";
import { FairQueue } from "../../usage/fair-queue.ts";
import { RecentUsage, type WatchingStream } from "../../usage/recent-usage.ts";
import { USAGE_SECONDS_MAX, type UsagePage, type UsageRow } from "../../usage/report.ts";
import { rejectionUnlessRoot } from "../root-only.ts";
import { CallAccount, type RequestLog, type SharedUsage } from "./call-account.ts";
import { ConnectionAccounts } from "./connection-accounts.ts";

export interface ClientUsageDependencies {
  readonly clock: Clock;
  readonly member: Pick<MemberServices, "access" | "name" | "memberId">;
  /** The request log, if it is enabled. */
  readonly log?: RequestLog | undefined;
}

/** The time that the page covers if the request does not say. */
const SECONDS_DEFAULT = 5;

/** A client is blamed for a busy thread only if it has caused more than this share of all load. */
const BLAMED_SHARE_OF_LOAD = 2 / 3;
/**
 * The client's load must also exceed this share of the time in question. The share is low, because
 * the load of small calls is estimated for a fast machine.
 */
const BLAMED_SHARE_OF_TIME = 0.1;

export class ClientUsage implements SharedUsage {
  readonly clock: Clock;
  readonly log: RequestLog | undefined;
  readonly recent: RecentUsage;
  readonly queue: FairQueue;
  readonly watchStreams = new Set<WatchingStream>();

  readonly #member: ClientUsageDependencies["member"];
  /** The number of gRPC connections so far. It gives the sampler of each connection its own seed. */
  #connectionCount = 0;

  constructor({ clock, member, log }: ClientUsageDependencies) {
    this.#member = member;
    this.clock = clock;
    this.log = log;
    this.recent = new RecentUsage(clock);
    this.queue = new FairQueue(clock);
  }

  /** Creates the source of accounts for a new gRPC connection. */
  connectionMeters(): ConnectionMeters {
    const seed = this.#connectionCount;
    this.#connectionCount++;
    return new ConnectionAccounts(this, seed);
  }

  /**
   * Creates the account of a call through the JSON gateway. Such calls cost so much more than gRPC
   * calls that they are all counted, without sampling.
   */
  readonly meterOf: MeterFactory = (call, kind) => new CallAccount(this, call, kind);

  /**
   * Returns the user of the call's token. A call without a token is counted under the common name
   * of its certificate, and so is every call while authentication is disabled. Returns the empty
   * string if the token is unknown, or if there is no such name.
   *
   * A token's user is also recorded in the `tokenUsers` of the call's certificate.
   */
  userOf(call: Call): string {
    const { access } = this.#member;
    const token = access.isEnabled
      ? (call.metadata("token") ?? call.metadata("authorization"))
      : undefined;
    if (token === undefined) return call.security?.commonName ?? "";

    const user = access.userOfToken(token);
    if (user === undefined) return "";
    call.security?.tokenUsers?.add(user);
    return user;
  }

  /**
   * Describes who has kept the thread busy in the last `ms` milliseconds, for the report of an
   * incident. An example is "Range of /registry/pods/ by the user kube from 10.0.0.7". Returns
   * undefined if no single user or address has enough load to explain a busy thread.
   */
  maybeBusiestClient(ms: number): string | undefined {
    const seconds = Math.min(Math.ceil(ms / 1000), USAGE_SECONDS_MAX);
    const { total, users, addresses } = runToCompletion(this.recent.report(seconds, []));
    const isToBlame = ({ name, loadMs }: UsageRow): boolean =>
      name !== "" &&
      loadMs > total.loadMs * BLAMED_SHARE_OF_LOAD &&
      loadMs > ms * BLAMED_SHARE_OF_TIME;
    const user = users.find(isToBlame);
    const address = addresses.find(isToBlame);

    const mostly = (user ?? address)?.mostly;
    if (mostly === undefined) return undefined;

    let description = mostly.method;
    if (mostly.prefix !== "") description += ` of ${mostly.prefix}`;
    if (user !== undefined) description += ` by the user ${user.name}`;
    if (address !== undefined) description += ` from ${address.name}`;
    return description;
  }

  /**
   * Serves `GET /walnut/usage`. The page shows keys and users, so it needs the role root while
   * authentication is enabled.
   */
  async servePage(request: HttpRequest, isStranger: boolean): Promise<HttpAnswer> {
    const rejection = await rejectionUnlessRoot(this.#member.access, request, isStranger);
    if (rejection !== undefined) return rejection;

    const seconds = Number(request.query.get("seconds") ?? SECONDS_DEFAULT);
    const isValid = Number.isInteger(seconds) && seconds >= 1 && seconds <= USAGE_SECONDS_MAX;
    if (!isValid) {
      return plainAnswer(400, `seconds must be a whole number from 1 to ${USAGE_SECONDS_MAX}`);
    }

    const page: UsagePage = {
      member: { name: this.#member.name, id: this.#member.memberId.toString(16) },
      droppedLogLines: this.log?.droppedLines ?? null,
      ...(await runInSlices(this.recent.report(seconds, this.watchStreams), this.clock)),
    };
    return {
      status: 200,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(page),
    };
  }
}
