/**
 * Autopilot's loop on a running member. In each round, the member asks all other members for
 * reports of their state (`report.ts`), and lets each part of autopilot (`members`, `space`,
 * `repair`) decide and act on them. Rounds follow each other quickly while a part has work, slowly
 * otherwise, and most rounds are skipped in an idle cluster.
 */
import { CodedError } from "../base/errors.ts";
import { historyNamesDiffer } from "../storage/membership/forks.ts";
import type { Member } from "../server/member/member.ts";
import type { RunningPart } from "./part.ts";
import type { Run } from "./run.ts";
import { runningOf, withUnlisted, type SurveyResponse, type MemberAddress } from "./survey.ts";
import type { WantedList } from "./wanted-list.ts";

/**
 * An idle cluster skips this many rounds in a row, because it would only get the same responses
 * again.
 */
const SKIPPED_ROUNDS_MAX = 4;

/** Runs rounds until the run ends. A bug in a part ends the run. */
export async function runRounds(
  run: Run,
  member: Member,
  parts: readonly RunningPart[],
): Promise<void> {
  const { lists, timing, journal } = run.context;
  let lastFingerprint = "";
  let roundsToSkip = 0;
  try {
    for (;;) {
      // 1. Skip the round if the cluster was idle, and nothing has changed since.
      const list = await lists.refresh();
      const fingerprint = fingerprintOf(run, member);
      const maySkip = fingerprint === lastFingerprint && roundsToSkip > 0;
      if (maySkip && !parts.some(({ hasWork }) => hasWork)) {
        roundsToSkip--;
        await run.pause(timing.calmRoundMs);
        continue;
      }

      // 2. Ask the other members. After `--force-new-cluster` or a restore, a process with a
      //    diverged log may have the same ID as one of them. It reports another `historyName`, and
      //    its response must not count as that member's.
      const addresses = otherAddresses(list, member);
      const allResponses = await run.ask(addresses, () => ({
        id: member.memberId,
        isRunning: true,
      }));
      const responses = allResponses.filter(
        ({ report }) =>
          !historyNamesDiffer(report?.history?.historyName, member.steering.historyName),
      );
      run.responder.onResponses(responses, member.clusterId);

      // 3. Let each part decide and act.
      let isBusy = false;
      for (const part of parts) {
        run.throwIfAborted();
        const isPartBusy = await part
          .onRound(responses, allResponses)
          .catch((error: unknown) => onActionFailed(run, error));
        if (isPartBusy) isBusy = true;
      }

      // 4. Pause until the next round.
      const isIdle =
        !isBusy && journal.content().waits.length === 0 && areAllCaughtUp(allResponses, member);
      lastFingerprint = fingerprint;
      roundsToSkip = isIdle ? SKIPPED_ROUNDS_MAX : 0;
      await run.pause(isBusy ? timing.busyRoundMs : timing.calmRoundMs);
    }
  } catch (error) {
    run.fail(error);
  } finally {
    for (const part of parts) part.stop?.();
  }
}

/**
 * Returns a text that changes whenever this member sees a reason to ask the others again. It
 * changes with each applied entry, so that what this member knows of the others' logs is never
 * older than one round.
 */
function fingerprintOf({ context: { lists, backup } }: Run, member: Member): string {
  const { leader, term, appliedIndex } = member.observe();
  const view = member.clusterView();
  const links = view.members.map(({ id }) => view.activeSince(id));
  const { timeline, problems } = backup?.state ?? {};
  return [
    lists.list.text,
    lists.fault,
    leader,
    term,
    appliedIndex,
    ...links,
    timeline,
    problems?.length,
  ].join();
}

/**
 * Whether all other members follow this member's leader, and have stored what this member has
 * applied.
 */
function areAllCaughtUp(responses: readonly SurveyResponse[], member: Member): boolean {
  const { leader, appliedIndex } = member.observe();
  return (
    leader !== 0n &&
    responses
      .map(runningOf)
      .every((peer) => peer?.leader === leader && peer.storedIndex === appliedIndex)
  );
}

/**
 * Logs the failure of an action, and returns true so that the next round comes soon. Rethrows a
 * bug, and any error after the end of the run.
 */
function onActionFailed(run: Run, error: unknown): true {
  if (!(error instanceof CodedError) || run.aborted) throw error;
  run.context.platform.log.warn("an action of autopilot has failed; it decides again", {
    error: error.message,
  });
  return true;
}

/**
 * Returns whom a round asks: the other listed members, and the cluster's members whose URLs are not
 * on the list.
 */
function otherAddresses(list: WantedList, member: Member): MemberAddress[] {
  const members = member.steering.members().filter(({ id }) => id !== member.memberId);
  return withUnlisted(list.addresses, members).filter(
    (address) => address.name !== member.name || !list.addresses.includes(address),
  );
}
