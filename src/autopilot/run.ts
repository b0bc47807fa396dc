/**
 * One run of a member, from the opening of its ports until they are closed.
 *
 * Autopilot may wait for hours: for other members, for the backup, or for a person. Such waits go
 * through the methods of `Run`, which reject as soon as the run ends. So a stop or a restart
 * cancels every loop of autopilot, and no loop needs a flag of its own.
 */
import type { AbortSignalLike } from "../server/member/contract.ts";
import type { Member, MemberHooks } from "../server/member/member.ts";
import type { MemberOptions } from "../server/member/options.ts";
import { waitFor, OVERDUE_MS, type Wait } from "./journal.ts";
import type { NextStart, RunEnd } from "./next-start.ts";
import type { OrderKind } from "./orders/order.ts";
import type { AutopilotPart } from "./settings.ts";
import type { AutopilotContext } from "./part.ts";
import type { Question } from "./report.ts";
import { Responder } from "./responder.ts";
import type { Self } from "./members/waits.ts";
import { survey, type SurveyResponse, type SurveyTransport, type MemberAddress } from "./survey.ts";

/** A request to the backup's store is reported as a wait each time this interval has passed. */
const STORE_NOTICE_INTERVAL_MS = 10_000;

/** The open ports of a member. They are opened again for each start, as by a new process. */
export interface Ports {
  /** Reaches the other members; undefined without a peer port. */
  readonly transport: SurveyTransport | undefined;
  /** Calls `Member.start` with these ports. */
  startMember(
    options: MemberOptions,
    hooks: Pick<MemberHooks, "identify" | "checkBootstrap" | "onBooted" | "onFailure" | "signal">,
  ): Promise<Member>;
  /** Starts serving clients. */
  serve(member: Member): void;
  /** Stops the member, if its start succeeded, and closes the ports. */
  close(member: Member | undefined): Promise<void>;
}

/** One start of the member. A run is also the abort signal for that start. */
export class Run implements AbortSignalLike {
  readonly context: AutopilotContext;
  readonly ports: Ports;
  readonly responder: Responder;
  /** Resolves with the argument of the first call of `end`. */
  readonly ended: Promise<RunEnd>;
  readonly #resolveEnded: (end: RunEnd) => void;
  /** Set once the run has ended. `cause` is the error with which its waits reject. */
  #end: { readonly cause: unknown } | undefined;
  /** When the member began to wait in this run, without serving. */
  #waitingSince: number | undefined;
  readonly #endListeners = new Set<() => void>();

  constructor(context: AutopilotContext, ports: Ports) {
    this.context = context;
    this.ports = ports;
    this.responder = new Responder(context);
    const { promise, resolve } = Promise.withResolvers<RunEnd>();
    this.ended = promise;
    this.#resolveEnded = resolve;
    ports.transport?.autopilot.serve((...question) => this.responder.respond(...question));
  }

  /** This member, as the other members see it in its reports. */
  get self(): Self {
    const { name, initialAdvertisePeerUrls: peerUrls } = this.context.options;
    return { name, peerUrls, process: this.responder.process };
  }

  get aborted(): boolean {
    return this.#end !== undefined;
  }

  /**
   * Ends the run. Pending and later calls of `ask`, `race` and `pause` reject, and so does the
   * start of the member. Only the first end counts.
   */
  end(end: RunEnd): void {
    if (this.#end === undefined) {
      const cause = end.kind === "again" ? new Error("the member is started again") : end.error;
      this.#end = { cause };
    }
    this.#resolveEnded(end);
    for (const listener of this.#endListeners) listener();
  }

  /** Ends the run with an error. `Autopilot` then decides whether another run can help. */
  fail(error: unknown): void {
    this.end({ kind: "failed", error });
  }

  /** Ends the run so that the member starts again. It throws, which also cancels the caller's work. */
  startAgain(next: NextStart = { kind: "start" }): never {
    this.end({ kind: "again", next });
    throw this.#end!.cause;
  }

  addEventListener(_type: "abort", listener: () => void): void {
    this.#endListeners.add(listener);
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    this.#endListeners.delete(listener);
  }

  /** Throws the cause of the end, if the run has ended. */
  throwIfAborted(): void {
    if (this.#end !== undefined) throw this.#end.cause;
  }

  /** Sends a question to each address, and returns one response per address, in the same order. */
  async ask(
    addresses: readonly MemberAddress[],
    questionFor: (address: MemberAddress) => Question,
  ): Promise<SurveyResponse[]> {
    this.throwIfAborted();
    const responses = await survey(
      this.ports.transport,
      addresses,
      questionFor,
      this.context.timing.responseMs,
    );
    this.throwIfAborted();
    return responses;
  }

  /** Settles like `work`, but rejects with the cause as soon as the run ends. */
  async race<Result>(work: Promise<Result>): Promise<Result> {
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<void>();
    this.#endListeners.add(onEnd);
    if (this.aborted) onEnd();
    await Promise.race([work.catch(() => undefined), ended]);
    this.#endListeners.delete(onEnd);
    this.throwIfAborted();
    return work;
  }

  /** Settles like `race`, but resolves with undefined if `work` takes longer than `ms`. */
  async within<Result>(ms: number, work: Promise<Result>): Promise<Result | undefined> {
    const timeout = Promise.withResolvers<undefined>();
    const timer = this.context.platform.clock.after(ms, () => timeout.resolve(undefined));
    return this.race(Promise.race([work, timeout.promise])).finally(() => timer.cancel());
  }

  /**
   * Records the wait of a member that has files. If a person has picked one of its choices, returns
   * that choice at once. Otherwise pauses until the next round, and returns undefined.
   */
  async waitOrChoice(part: AutopilotPart, wait: Wait): Promise<OrderKind | undefined> {
    const choice = await this.context.orders.onWait(part, wait);
    if (choice === undefined) await this.pauseAfter(part, wait);
    return choice?.kind;
  }

  /**
   * Pauses a waiting member that does not serve, until its next round. Once the member has waited
   * for `OVERDUE_MS`, the wait is marked as needing a person.
   *
   * @param busyMs The length of the pause if the wait does not need a person.
   */
  pauseAfter(
    part: AutopilotPart,
    wait: Wait,
    busyMs = this.context.timing.busyRoundMs,
  ): Promise<void> {
    const { platform, timing } = this.context;
    this.#askPersonIfOverdue(part, platform.clock.now());
    return this.pause(wait.needsPerson ? timing.calmRoundMs : busyMs);
  }

  /**
   * Settles like `request`, a request to the backup's store. A store that hangs fails only after
   * minutes, so meanwhile a wait in the journal says why the member does not start.
   *
   * @param subject Names the backup in that wait.
   */
  awaitStore<Result>(
    part: AutopilotPart,
    subject: string,
    request: Promise<Result>,
  ): Promise<Result> {
    const { platform, journal } = this.context;
    const began = platform.clock.now();
    const notices = platform.clock.every(STORE_NOTICE_INTERVAL_MS, () => {
      journal.onWait(part, waitFor("backup-unreachable", `${subject} is slow or does not respond`));
      this.#askPersonIfOverdue(part, began);
    });
    return request.finally(() => notices.cancel());
  }

  #askPersonIfOverdue(part: AutopilotPart, since: number): void {
    this.#waitingSince ??= since;
    if (this.context.platform.clock.now() - this.#waitingSince >= OVERDUE_MS) {
      this.context.journal.askPerson(part);
    }
  }

  /** Resolves after `ms`, or rejects as soon as the run ends. */
  pause(ms: number): Promise<void> {
    return this.within(ms, new Promise<void>(() => undefined));
  }
}
