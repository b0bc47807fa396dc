/** How the `walnut` command and an embedding program follow and steer the start of their member. */
import type { Log } from "../base/platform/log.ts";
import type { DescribeClusterDir } from "../server/reports/security-page.ts";
import type { Member } from "../server/member/member.ts";
import type { StartControl } from "../server/member/start-hooks.ts";

/**
 * The hooks and settings that the `walnut` command and `Walnut.start` pass to `MemberServer.start`,
 * beside the user's options. With autopilot, the hooks are called at every start of the member.
 */
export interface HostControl extends StartControl {
  /**
   * Called when the member has read its data, before it changes anything in the cluster. If it
   * throws, the start fails.
   */
  readonly checkMember?: ((member: Member) => void) | undefined;
  /** Lists the current files of the cluster directory, for the page `/walnut/security`. */
  readonly describeClusterDir?: DescribeClusterDir | undefined;
  /**
   * Called directly before a member begins to serve. With autopilot, it is also called with
   * undefined when that member stops.
   */
  readonly onMember?: (member: Member | undefined) => void;
  /** Called at intervals while autopilot keeps the member from serving. */
  readonly onAutopilotWait?: (reason: string) => void;
  /**
   * With autopilot, a learner does not serve until it is promoted, even if autopilot's part
   * `members` is off. An embedding program sets this, because it has no other member to turn to.
   */
  readonly awaitsPromotion?: boolean;
  /** The log for the backup's lines. By default they go to the member's log. */
  readonly backupLog?: Log | undefined;
  /** Whether the process runs nothing but this member, so that the host may handle its signals. */
  readonly ownsProcess?: boolean;
}
