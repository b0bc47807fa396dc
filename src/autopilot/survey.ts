/**
 * The client side of autopilot's peer protocol (`report.ts`). A _survey_ asks all other members in
 * parallel for a report of their state.
 *
 * A `SurveyResponse` says what was found at one address. There is one for each address that was
 * asked, even if nothing responds there. The decisions depend on keeping these cases apart:
 *
 * | At the address                                   | `report` | `cluster` |
 * | ------------------------------------------------ | -------- | --------- |
 * | nothing responds                                 | missing  | missing   |
 * | a member with autopilot is empty, or is starting | set      | missing   |
 * | a member with autopilot runs                     | set      | set       |
 * | a member without autopilot runs, such as etcd    | missing  | set       |
 */
import { memberIdText, type Member } from "../storage/membership/member.ts";
import type {
  AutopilotTransport,
  PeerTransport,
  RemoteCluster,
} from "../storage/membership/peer-transport.ts";
import {
  decodeReport,
  encode,
  type MemberHistory,
  type Question,
  type Report,
  type Running,
} from "./report.ts";
import { ignoreFailure } from "./errors.ts";

/** What autopilot needs of a peer port. */
export interface SurveyTransport extends Pick<
  PeerTransport,
  "fetchCluster" | "fetchVersions" | "fetchHashKv"
> {
  readonly autopilot: AutopilotTransport;
}

/** The name and the peer URLs at which a member is expected. */
export type MemberAddress = Pick<Member, "name" | "peerUrls">;

/** What was found at an address. The name and the URLs are those that were asked for. */
export interface SurveyResponse extends MemberAddress {
  /** Set if a process with autopilot answered. */
  readonly report?: Report;
  /** Set if a running member answered, with or without autopilot. */
  readonly cluster?: RemoteCluster;
  /** Set if a process is there, but a certificate is rejected. */
  readonly tlsFailure?: string;
}

/** The state that a running member with autopilot has reported; undefined for any other response. */
export function runningOf({ report }: SurveyResponse): Running | undefined {
  return report?.standing.kind === "running" ? report.standing : undefined;
}

/**
 * Returns true if the response settles whether the member has data: either it runs, or it has said
 * that it is empty. The response of a member that is still starting leaves that open.
 */
export function isConclusive({ report, cluster }: SurveyResponse): boolean {
  return cluster !== undefined || report?.standing.kind === "empty";
}

/** Whether the member has said that it has no data. */
export const isEmpty = ({ report }: SurveyResponse): boolean => report?.standing.kind === "empty";

/**
 * Returns the history that a member with autopilot has reported. A running member without the part
 * `members` reports none, so its history is made up from its IDs, its term and its stored index.
 */
export function maybeHistoryOf(response: SurveyResponse): MemberHistory | undefined {
  const peer = runningOf(response);
  if (response.report?.history !== undefined || peer === undefined) return response.report?.history;

  const clusterId = memberIdText(peer.clusterId);
  const memberId = memberIdText(peer.memberId);
  const index = peer.storedIndex;
  return { clusterId, memberId, index, last: { index, term: peer.term }, revision: 0 };
}

/** Returns the addresses, followed by the members whose URLs are not among them. */
export function withUnlisted(
  addresses: readonly MemberAddress[],
  members: readonly MemberAddress[],
): MemberAddress[] {
  return [
    ...addresses,
    ...members.filter((member) => !addresses.some((address) => sharesUrl(address, member))),
  ];
}

/** Whether two addresses have a peer URL in common. */
export const sharesUrl = (a: MemberAddress, b: MemberAddress): boolean =>
  a.peerUrls.some((url) => b.peerUrls.includes(url));

/** Joins the names of members for a sentence. */
export function namesOf(addresses: readonly MemberAddress[]): string {
  return addresses
    .map(({ name, peerUrls }) => (name === "" ? peerUrls.join(",") : name))
    .join(", ");
}

/**
 * Asks all addresses in parallel, and returns one response per address, in the same order.
 *
 * @param transport Undefined without a peer port, in which case nothing responds.
 */
export function survey(
  transport: SurveyTransport | undefined,
  addresses: readonly MemberAddress[],
  questionFor: (address: MemberAddress) => Question,
  timeoutMs: number,
): Promise<SurveyResponse[]> {
  const ask = async (address: MemberAddress): Promise<SurveyResponse> => {
    const { name, peerUrls } = address;
    // A failed question counts as no response, so the member at that address is never taken to be
    // empty.
    const found =
      transport &&
      (await askOne(transport, peerUrls, questionFor(address), timeoutMs).catch(ignoreFailure));
    return { name, peerUrls, ...found };
  };
  return Promise.all(addresses.map(ask));
}

/** Asks one address. Returns undefined if nothing responds there. */
async function askOne(
  transport: SurveyTransport,
  urls: readonly string[],
  question: Question,
  timeoutMs: number,
): Promise<Omit<SurveyResponse, keyof MemberAddress> | undefined> {
  const response = await transport.autopilot.ask(urls, encode(question), timeoutMs);
  if (response === undefined) {
    const tlsFailure = transport.autopilot.maybeTlsFailure?.(urls);
    return tlsFailure === undefined ? undefined : { tlsFailure };
  }
  if (response === "absent") {
    // The member has no autopilot, so ask it for its cluster as etcd's members ask each other.
    const cluster = await transport.fetchCluster(urls, undefined, timeoutMs);
    return cluster && { cluster };
  }

  const report = decodeReport(response.text);
  return report.standing.kind === "running" ? { report, cluster: report.standing } : { report };
}
