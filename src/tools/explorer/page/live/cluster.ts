/**
 * The tab Cluster of `walnut open`, which keeps itself current. From top to bottom it has a
 * headline with the cluster's state, four key figures, the table of the members, and cards with the
 * details. `cluster/` builds these parts.
 *
 * Its data is refreshed at two rates. `walnut open` asks the members for their state often, but
 * runs the checks of `walnut doctor` less often. The result of the last such run is called the
 * checkup.
 */
import type { CheckupView, ClusterView, MemberView } from "../../live/views.ts";
import { element, viewTitle } from "../dom.ts";
import type { ViewContext } from "../view-context.ts";
import { clientsCard } from "./cluster/clients.ts";
import { doctorCard } from "./cluster/doctor.ts";
import { keyFigures } from "./cluster/figures.ts";
import { autopilotCard, incidentsCard } from "./cluster/journals.ts";
import { membersCard } from "./cluster/members.ts";
import { prefixQuotasCard } from "./cluster/quotas.ts";
import type { Tone } from "./parts.ts";
import { pollView } from "./polling.ts";

interface Headline {
  readonly tone: Tone;
  readonly text: string;
}

const VERDICT_HEADLINES: Readonly<Record<CheckupView["verdict"], Headline>> = {
  healthy: { tone: "good", text: "Healthy" },
  incomplete: { tone: "neutral", text: "No problem found, but not everything was checked" },
  warning: { tone: "warning", text: "Needs attention" },
  critical: { tone: "critical", text: "Needs attention now" },
};

/** Shows the cluster until the user leaves the view. */
export function showCluster(context: ViewContext): Promise<void> {
  // This view is live even if no member responds, because that is then the state that it shows.
  return pollView<ClusterView>("cluster", context, (view) => ({
    following: { state: "live", problem: null, asOf: null },
    elements: clusterPage(view),
  }));
}

function clusterPage(view: ClusterView): HTMLElement[] {
  const { members, checkup, clients } = view;
  const headline = headlineOf(view);
  const leftCards = [doctorCard(checkup), clientsCard(clients)];
  const rightCards = [incidentsCard(checkup), prefixQuotasCard(checkup), autopilotCard(checkup)];
  return [
    viewTitle(`headline ${headline.tone}`, headline.text),
    keyFigures(view),
    membersCard(members),
    element(
      "div",
      { class: "columns", "data-id": "columns" },
      element("div", {}, ...leftCards),
      element("div", {}, ...rightCards),
    ),
  ];
}

/** Sums up the cluster. The members' states are newer than the checkup, so they take precedence. */
function headlineOf({ members, checkup }: ClusterView): Headline {
  const countOf = (role: MemberView["role"]): number =>
    members.filter((member) => member.role === role).length;
  const downMembers = members.filter(({ role }) => role === "down");
  // A member is `not asked` if no URL is known to lead to it, so it may be up or down.
  const askedCount = members.length - countOf("not asked");

  if (downMembers.length > 0 && downMembers.length === askedCount) {
    return { tone: "critical", text: "No member responds" };
  }
  if (countOf("no leader") > 0 && countOf("leader") === 0) {
    return { tone: "critical", text: "No leader" };
  }
  if (downMembers.length > 0) {
    const text =
      downMembers.length === 1
        ? `${downMembers[0]!.name} does not respond`
        : `${downMembers.length} members do not respond`;
    return { tone: checkup?.verdict === "critical" ? "critical" : "warning", text };
  }
  if (checkup === null) return { tone: "neutral", text: "Checking" };
  return VERDICT_HEADLINES[checkup.verdict];
}
