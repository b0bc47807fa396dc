/**
 * The command `elect`. With a proposal, it campaigns, and then leads until it is interrupted. With
 * `--listen`, it prints each leader of the election. The output is etcdctl's.
 */
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { Election } from "../../../client/sessions/election.ts";
import { SessionError } from "../../../client/errors.ts";
import type { Run, CommandContext } from "../../command/command.ts";
import { badArguments } from "../../io/failure.ts";
import { untilSessionEnds, withSession } from "./held-key.ts";

export interface ElectFlags {
  readonly listen?: boolean;
}

export const elect: Run<ElectFlags> = async (context, args, { listen }) => {
  const [name, proposal] = args;
  if (name === undefined || args.length > 2) {
    throw badArguments("elect takes one election name argument and an optional proposal argument");
  }
  if (proposal === undefined && listen !== true) {
    throw badArguments("no proposal argument but -l not set");
  }
  if (proposal !== undefined && listen === true) throw badArguments("proposal given but -l is set");

  const { io } = context;
  await withSession(context, 0, async (session, signal) => {
    const election = new Election(session, io.argumentBytes(name));
    if (proposal === undefined) await observe(signal, context, election);
    else await lead(signal, context, election, io.argumentBytes(proposal));
  });
};

/** Prints the leader's key and proposal whenever they change. */
async function observe(
  signal: AbortSignal,
  { printer, globals }: CommandContext,
  election: Election,
): Promise<void> {
  const clearedFields = globals.behaviour.observerCountsCandidates ? {} : { more: false, count: 0 };
  for await (const response of election.observe({ signal })) {
    printer.get({ ...response, ...clearedFields }, false);
  }
}

/** Campaigns until this client leads, prints its key, and resigns when the signal is aborted. */
async function lead(
  signal: AbortSignal,
  context: CommandContext,
  election: Election,
  proposal: Uint8Array,
): Promise<void> {
  const { client, printer } = context;
  await election.campaign(proposal, { signal });
  const leaderRange = await client.range(
    { ...RangeRequest.create(), key: election.key },
    { signal },
  );
  printer.get(leaderRange, false);

  await untilSessionEnds(signal, context, election, "the leadership");
  if (!signal.aborted) throw new SessionError("SESSION_OVER", "elect: session expired");
  await election.resign();
}
