/**
 * A member records recent events, such as stalls and leader changes, so that an incident can be
 * explained afterwards (docs/operate/diagnosis.md#why-did-the-leader-change). This file gives the
 * member what it needs for that, and serves the events at `GET /walnut/events`.
 *
 * The page is for clients that may read the member list. Only root sees the fields that name users
 * or keys, and the reasons for autopilot's actions.
 */
import type { AutopilotAction } from "../../server/reports/autopilot-codes.ts";
import { EVENTS_PATH } from "../../server/reports/incidents/events.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { NodeThreadCounters } from "../../base/platform/node/process/thread-counters.ts";
import { plainAnswer } from "../../net/http/messages.ts";
import { onlyGet } from "../../server/api/http.ts";
import { isUser, rejectionUnlessRoot } from "../../server/api/root-only.ts";
import type { PageHandler } from "../../server/api/strangers.ts";
import type { ClientUsage } from "../../server/api/usage/client-usage.ts";
import { EventLog, truncateEventText } from "../../server/member/incidents/event-log.ts";
import type { Recording } from "../../server/member/incidents/recorder.ts";
import type { MemberServices } from "../../server/member/services.ts";

const ROOT_ONLY_FIELDS = new Set(["client", "reason"]);

/** The events of this process's member. They last across autopilot's restarts of the member. */
export class HostedEvents implements Recording {
  readonly events: EventLog;
  readonly counters = new NodeThreadCounters();
  readonly ownsProcess: boolean;
  /** The load that each client puts on the newest member. `MemberResources.serve` sets it. */
  usage: ClientUsage | undefined;
  readonly #platform: Platform;
  readonly #hungWriters = new Set<{ readonly isHung: boolean }>();

  constructor(platform: Platform, ownsProcess: boolean) {
    this.#platform = platform;
    this.ownsProcess = ownsProcess;
    this.events = new EventLog(platform);
    if (ownsProcess) {
      this.counters.countContinues();
      process.once("exit", () => this.#killProcessIfWriteHangs());
    }
  }

  onWriteHangs(writer: { readonly isHung: boolean }): void {
    this.#hungWriters.add(writer);
  }

  maybeBusiestClient(ms: number): string | undefined {
    return this.usage?.maybeBusiestClient(ms);
  }

  /** Records an action of autopilot. Compactions are routine, so only its journal has them. */
  onAutopilotAction(action: AutopilotAction, reason: string): void {
    if (action === "compact") return;
    const at = this.#platform.clock.wallNow();
    this.events.add({ kind: "action", at, term: 0, action, reason: truncateEventText(reason) });
  }

  endpoint({ access }: Pick<MemberServices, "access">): [path: string, PageHandler] {
    const handler = onlyGet(async (request, isStranger: boolean) => {
      if (!(await isUser(access, request, isStranger))) {
        return plainAnswer(401, "this page needs a user");
      }
      const isRoot = (await rejectionUnlessRoot(access, request, isStranger)) === undefined;
      const body = JSON.stringify(this.events.record(), (name, value: unknown) =>
        isRoot || !ROOT_ONLY_FIELDS.has(name) ? value : undefined,
      );
      return { status: 200, headers: { "content-type": "application/json" }, body };
    });
    return [EVENTS_PATH, handler];
  }

  /** Call it after the last member has stopped. */
  close(): void {
    this.counters.close();
  }

  /**
   * Node's exit waits for a thread that hangs in a write, and no signal handler runs meanwhile. So
   * if a write of the events or of the outcomes hangs, only SIGKILL ends the process.
   */
  #killProcessIfWriteHangs(): void {
    const writers = [this.events, ...this.#hungWriters];
    if (writers.some(({ isHung }) => isHung)) process.kill(process.pid, "SIGKILL");
  }
}
