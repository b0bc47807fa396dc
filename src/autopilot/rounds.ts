/** While a member runs: asks the others at an interval, and lets each part decide. */
import { CodedError } from "../base/errors.js";
import { namesDiffer } from "../storage/membership/forks.js";
import type { Member } from "../server/member/index.js";
import type { RunningPart } from "./part.js";
import type { Run } from "./run.js";
import { withUnlisted, type MemberAddress } from "./survey.js";
import type { WantedList } from "./wanted-list.js";

/** Ends with the run. A bug in a part ends the run. */
export async function runRounds(run: Run, member: Member, parts: readonly RunningPart[]): Promise<void> {
  const { lists, timing } = run.context;
  try {
    for (;;) {
      const addresses = otherAddresses(await lists.refresh(), member);
      const all = await run.ask(addresses, () => ({ id: member.memberId, isRunning: true }));
      // A member of another history may have the ID of one in this history, and must not stand in for it.
      const answers = all.filter(
        ({ report }) => !namesDiffer(report?.history?.historyName, member.steering.historyName),
      );
      run.responder.onAnswers(answers, member.clusterId);
      let isBusy = false;
      for (const part of parts) {
        run.throwIfAborted();
        if (await part.onRound(answers, all).catch((error: unknown) => onActionFailed(run, error))) isBusy = true;
      }
      await run.pause(isBusy ? timing.busyRoundMs : timing.calmRoundMs);
    }
  } catch (error) {
    run.fail(error);
  } finally {
    for (const part of parts) part.stop?.();
  }
}

function onActionFailed(run: Run, error: unknown): true {
  if (!(error instanceof CodedError) || run.aborted) throw error;
  run.context.platform.log.warn("an action of autopilot has failed; it decides again", { error: error.message });
  return true;
}

/** The addresses of the other listed members, and of the members that have other URLs. */
function otherAddresses(list: WantedList, member: Member): MemberAddress[] {
  const members = member.steering.members().filter(({ id }) => id !== member.memberId);
  return withUnlisted(list.addresses, members).filter(
    (address) => address.name !== member.name || !list.addresses.includes(address),
  );
}
