/**
 * The recent events of this process's member: what it needs to record them, and `GET
 * /walnut/events`.
 *
 * Invariant: the page is for clients that may read the member list. Users, keys and autopilot's
 * reasons go only to root.
 */
import type { AutopilotAction } from "../base/reports/autopilot-codes.ts";
import { EVENTS_PATH } from "../base/incidents/events.ts";
import type { Platform } from "../base/platform/platform.ts";
import { NodeThreadCounters } from "../base/platform/node/thread-counters.ts";
import { plainAnswer } from "../net/http/messages.ts";
import { onlyGet } from "../server/api/http.ts";
import { isUser, rejectionUnlessRoot } from "../server/api/root-only.ts";
import type { PageHandler } from "../server/api/strangers.ts";
import type { ClientUsage } from "../server/api/usage/client-usage.ts";
import { EventLog, truncateEventText } from "../server/member/incidents/event-log.ts";
import type { Recording } from "../server/member/incidents/recorder.ts";
import type { MemberServices } from "../server/member/services.ts";

/** Close it after the last member has stopped. */
export class HostedEvents implements Recording {
  readonly events: EventLog;
  readonly counters = new NodeThreadCounters();
  readonly ownsProcess: boolean;
  /** The usage by client on the member that currently serves. */
  usage: ClientUsage | undefined;
  readonly #platform: Platform;

  constructor(platform: Platform, ownsProcess: boolean) {
    this.#platform = platform;
    this.ownsProcess = ownsProcess;
    this.events = new EventLog(platform);
    if (!ownsProcess) return;
    this.counters.countContinues();
    // Node's exit waits for a thread that hangs in a write, and no signal handler runs meanwhile.
    process.once("exit", () => this.events.isHung && process.kill(process.pid, "SIGKILL"));
  }

  maybeBusiestClient(ms: number): string | undefined {
    return this.usage?.maybeBusiestClient(ms);
  }

  /** Routine compactions are left to autopilot's journal. */
  onAction(action: AutopilotAction, reason: string): void {
    if (action === "compact") return;
    const at = this.#platform.clock.wallNow();
    this.events.add({ kind: "action", at, term: 0, action, reason: truncateEventText(reason) });
  }

  endpoint({ access }: Pick<MemberServices, "access">): [string, PageHandler] {
    const page = onlyGet(async (request, isStranger: boolean) => {
      if (!(await isUser(access, request, isStranger))) {
        return plainAnswer(401, "this page needs a user");
      }
      const isRoot = (await rejectionUnlessRoot(access, request, isStranger)) === undefined;
      const body = JSON.stringify(this.events.record(), (name, value: unknown) =>
        !isRoot && (name === "client" || name === "reason") ? undefined : value,
      );
      return { status: 200, headers: { "content-type": "application/json" }, body };
    });
    return [EVENTS_PATH, page];
  }

  close(): void {
    this.counters.close();
  }
}
