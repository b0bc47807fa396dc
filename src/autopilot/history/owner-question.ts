/**
 * A member with autopilot that does not serve yet may need to know whether the backup's owner still
 * runs, but be unable to reach it. So it leaves a question in the backup storage, which a running
 * owner answers. Each instance is a new question. `backup/service/ownership.ts` has the rules.
 */
import type { Addressee, BackupService } from "../../backup/service/contract.ts";
import { AT_START, type Ownership, step } from "../../backup/service/ownership.ts";

export class OwnerQuestion {
  #state = AT_START;

  /**
   * Leaves the question in the storage, or checks it for a response. It returns `rejected` if the
   * owner runs, and `cleared` if the owner has stayed silent. Call it again while it returns
   * `asking`.
   *
   * @throws BackupError
   */
  async poll(
    backup: Pick<BackupService, "askOwner">,
    owner: Addressee,
  ): Promise<Ownership["phase"]> {
    const { state } = step(this.#state, { kind: "want", owner });
    const reply = await backup.askOwner(owner, state.question!.isNew);
    this.#state = step(state, { kind: "reply", ...reply }).state;
    return this.#state.phase;
  }
}
