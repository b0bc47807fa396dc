/**
 * With a cluster directory, nobody edits a member's certificate: the member issues it at its start,
 * for its host in the file `members`.
 */
import { adviceWithFlags } from "../../../../client/unreachable.ts";
import { type ClusterFacts, isKnown, type Unknown } from "../facts.ts";

const RESTART =
  "A member's certificate names the host that the file members had at its start. If you have changed that file, restart the member, " +
  "or undo the change. Otherwise use that host (--endpoints)";

/** Replaces the advice to change a certificate that does not name the host. */
export function withFolderAdvice(facts: ClusterFacts): ClusterFacts {
  if (facts.folder === undefined) return facts;
  const advised = <Fact extends object>(fact: Fact | Unknown): Fact | Unknown =>
    isKnown(fact)
      ? fact
      : { ...fact, unknown: fact.unknown.replace(adviceWithFlags("server-name"), RESTART) };
  return {
    ...facts,
    members: facts.members.map((member) => ({ ...member, state: advised(member.state) })),
    strayEndpoints: facts.strayEndpoints.map((stray) => ({
      ...stray,
      answer: advised(stray.answer),
    })),
    certificates: facts.certificates.map((each) => ({ ...each, validity: advised(each.validity) })),
  };
}
