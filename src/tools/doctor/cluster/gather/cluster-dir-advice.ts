/**
 * Adapts the advice on TLS errors in `walnut doctor`'s report to a cluster that uses a cluster
 * directory. `walnut init` writes that directory, with the members' addresses and the keys of the
 * certificate authorities.
 *
 * If a certificate does not name the host, Walnut's client library advises changing the
 * certificate. But with a cluster directory, nobody edits a member's certificate. The member issues
 * it at its start, for its host in the file `members`.
 */
import { adviceWithFlags } from "../../../../client/unreachable.ts";
import { isKnown, type Unknown } from "../../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "../cluster-facts.ts";

const RESTART_ADVICE =
  "A member's certificate names the host that the file members had at its start. If you have changed that file, restart the member, " +
  "or undo the change. Otherwise use that host (--endpoints)";

/** Returns the facts with that advice replaced, if the user has a cluster directory (`folder`). */
export function withClusterDirAdvice(facts: ClusterFacts): ClusterFacts {
  if (facts.folder === undefined) return facts;
  return {
    ...facts,
    members: facts.members.map((member) => ({ ...member, state: replaceAdvice(member.state) })),
    strayEndpoints: facts.strayEndpoints.map((stray) => ({
      ...stray,
      answer: replaceAdvice(stray.answer),
    })),
    certificates: facts.certificates.map((certificate) => ({
      ...certificate,
      validity: replaceAdvice(certificate.validity),
    })),
  };
}

function replaceAdvice<Fact extends object>(fact: Fact | Unknown): Fact | Unknown {
  if (isKnown(fact)) return fact;
  return { ...fact, unknown: fact.unknown.replace(adviceWithFlags("server-name"), RESTART_ADVICE) };
}
