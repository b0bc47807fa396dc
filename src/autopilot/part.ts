/**
 * The contract between autopilot and its parts `members`, `space` and `repair`, which can be turned
 * on separately.
 */
import type { Platform } from "../base/platform/platform.ts";
import type { BackupService } from "../backup/service/contract.ts";
import type { MemberOptions } from "../server/member/options.ts";
import type { Journal } from "./journal.ts";
import type { Orders } from "./orders/orders.ts";
import type { AutopilotSettings, Timing } from "./settings.ts";
import type { SurveyResponse } from "./survey.ts";
import type { ListSource } from "./wanted-list.ts";

/** What all runs and parts share for the lifetime of the process. */
export interface AutopilotContext {
  readonly platform: Platform;
  readonly settings: AutopilotSettings;
  readonly options: MemberOptions;
  readonly timing: Timing;
  readonly journal: Journal;
  readonly orders: Orders;
  /** Provides the current list of members. */
  readonly lists: ListSource;
  readonly backup: BackupService | undefined;
}

/** A part of autopilot while the member runs. Each run creates its parts anew. */
export interface RunningPart {
  /**
   * Decides and acts. The next round waits for this call, so long work goes on in the background.
   *
   * @param responses The responses from the other members, and from the other addresses on the list
   *   of members. It omits members that report another `historyName`, because their logs have
   *   diverged from this member's.
   * @param allResponses The responses, including those of such members.
   * @returns Whether the part has more to do, so that the next round should come soon.
   * @throws CodedError for an action that failed. It is logged, and the next round decides again.
   */
  onRound(
    responses: readonly SurveyResponse[],
    allResponses: readonly SurveyResponse[],
  ): Promise<boolean>;
  /** Whether work in the background needs further rounds, even in an idle cluster. */
  readonly hasWork?: boolean;
  /** Called when the run has ended, to end the work in the background. */
  stop?(): void;
}
