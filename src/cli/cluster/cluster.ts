/** The commands for keys, members, endpoints and alarms. They run after their flags are parsed. */
import { setTimeout as pause } from "node:timers/promises";
import { formatDuration } from "../../base/go-values.js";
import { describeError } from "../../base/errors.js";
import { parsePeerUrls } from "../../base/peer-urls.js";
import { type Client, RpcError } from "../../client/index.js";
import { AlarmRequest, AlarmRequest_AlarmAction, RangeRequest, RangeResponse } from "../../base/proto/index.js";
import type { TimeoutFlag } from "../command-line/file-flags.js";
import type { CommandContext, Run } from "../command-line/command-context.js";
import { readAll } from "../command-line/command-io.js";
import { CommandFailure, describeCallError, ExitCode, rejectArguments } from "../command-line/failure.js";
import { type Globals, openClient } from "../connection/global-flags.js";
import { parseHexId, quoteText } from "../command-line/go-text.js";
import {
  clampInteger,
  type DelOptions,
  delRequest,
  type GetOptions,
  getRequest,
  goInteger,
  isSerializable,
  type PutOptions,
  putRequest,
  type WarnOfRange,
} from "../keys/requests.js";
import { alarmName, type EndpointHealth } from "../print/printer.js";
import type { AtEndpoint } from "../print/rows.js";
import { saveSnapshot, STANDARD_OUTPUT } from "../snapshot/save.js";
import { rawLines, readTxn } from "../keys/txn-text.js";

/** `put` */
export const put: Run<PutOptions> = async ({ io, client, printer }, args, options) => {
  const request = await putRequest(args, options, io.argumentBytes, () => readAll(io.stdin()));
  printer.put(await client.put(request));
};

/** `get` */
export const get: Run<GetOptions> = async ({ io, client, printer }, args, options) => {
  const request = getRequest(args, options, io.argumentBytes);
  const response = await (options.stream === true ? streamedRange(client, request) : client.rangeBytes(request));
  if (options.countOnly === true && printer.format !== "fields") {
    throw new CommandFailure(ExitCode.badArguments, "--count-only is only for `--write-out=fields`");
  }
  if (options.printValueOnly === true && printer.format !== "simple") {
    throw new CommandFailure(ExitCode.badArguments, "print-value-only is only for `--write-out=simple`");
  }
  printer.getEncoded(response, options.printValueOnly === true);
};

/** The encoded parts of a range, joined: protobuf reads that as one message with all pairs. */
async function streamedRange(client: Client, request: RangeRequest): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const { rangeResponse } of client.rangeStream(request)) {
    if (rangeResponse !== undefined) parts.push(RangeResponse.encode(rangeResponse).finish());
  }
  return Buffer.concat(parts);
}

/** `del` */
export const del: Run<DelOptions> = async (context, args, options) => {
  const { io, client, printer } = context;
  const request = await delRequest(args, options, io.argumentBytes, rangeWarning(context));
  printer.del(await client.deleteRange(request));
};

function rangeWarning({ io, globals }: CommandContext): WarnOfRange {
  const delayMs = globals.behaviour.rangeDeleteDelayMs;
  return async (key, end) => {
    if (delayMs === 0) {
      io.err(
        "In etcd v3.6, the operation will be suspended for a few seconds to provide the user time to verify range.\n",
      );
      return;
    }
    io.err(
      `Warning: Keys between ${quoteText(key)} and ${quoteText(end)} will be deleted. Please interrupt the command within next ` +
        `${delayMs / 1000} seconds to cancel. You can provide \`--range\` flag to avoid the delay.\n`,
    );
    await pause(delayMs);
  };
}

/** `txn` */
export const txn: Run<{ interactive?: boolean }> = async (context, args, { interactive }) => {
  const { io, client, printer } = context;
  rejectArguments(args, "txn command does not accept argument");
  const lines = rawLines(io.stdin());
  const request = await readTxn({
    nextLine: async () => {
      const { done, value } = await lines.next();
      return done === true ? undefined : value;
    },
    prompt: (text) => {
      if (interactive === true) io.out(`${text}\n`);
    },
    warn: rangeWarning(context),
  });
  printer.txn(await client.txn(request));
};

/** `compaction` */
export const compaction: Run<{ physical?: boolean }> = async ({ io, client }, args, { physical }) => {
  if (args.length !== 1) throw new CommandFailure(ExitCode.badArguments, "compaction command needs 1 argument");
  const revision = /^[+-]?\d+$/.test(args[0]!) ? goInteger(args[0]!.replace(/^([+-]?)0+(?=\d)/, "$1")) : undefined;
  if (revision === undefined) {
    throw new CommandFailure(ExitCode.error, `strconv.ParseInt: parsing ${quoteText(args[0]!)}: invalid syntax`);
  }
  await client.compact({ revision: clampInteger(revision), physical: physical === true });
  io.out(`compacted revision ${revision}\n`);
};

/** `member list` */
export const memberList: Run<{ consistency: string }> = async ({ client, printer }, _args, { consistency }) => {
  printer.memberList(await client.memberList(!isSerializable(consistency)));
};

/** The flags of `member add` and `member update`. */
export interface MemberUrlOptions {
  readonly peerUrls?: string;
  readonly learner?: boolean;
}

/** `member add` */
export const memberAdd: Run<MemberUrlOptions> = async ({ io, client, printer }, args, { peerUrls, learner }) => {
  const [name] = args;
  if (name === undefined) throw new CommandFailure(ExitCode.badArguments, "member name not provided");
  if (args.length > 1) {
    const urls = args.filter((word) => word.toLowerCase().startsWith("http"));
    const guesses = urls.map((url) => `, did you mean --peer-urls=${url}`);
    throw new CommandFailure(ExitCode.badArguments, `too many arguments${guesses.join("")}`);
  }
  const peerURLs = urlsOf(peerUrls);
  const response = await client.memberAdd({ peerURLs, isLearner: learner === true });
  printer.memberAdd(response);
  if (printer.format !== "simple") return;
  const cluster = response.members.flatMap((member) =>
    member.peerURLs.map((url) => `${member.ID === response.member?.ID ? name : member.name}=${url}`),
  );
  io.out(
    `\nETCD_NAME=${variableText(name)}\n` +
      `ETCD_INITIAL_CLUSTER=${variableText(cluster.join(","))}\n` +
      `ETCD_INITIAL_ADVERTISE_PEER_URLS=${variableText(peerUrls ?? "")}\n` +
      `ETCD_INITIAL_CLUSTER_STATE="existing"\n`,
  );
};

/** Scripts run these lines, and a shell expands `$` and backquotes in double quotes. systemd reads the escapes, too. */
function variableText(value: string): string {
  return quoteText(value).replace(/[$`]/g, "\\$&");
}

/** `member remove` */
export const memberRemove: Run<object> = async ({ client, printer }, args) => {
  const id = memberIdOf(args);
  printer.memberRemove(id, await client.memberRemove(id));
};

/** `member update` */
export const memberUpdate: Run<MemberUrlOptions> = async ({ client, printer }, args, { peerUrls }) => {
  const id = memberIdOf(args);
  printer.memberUpdate(id, await client.memberUpdate({ ID: id, peerURLs: urlsOf(peerUrls) }));
};

/** `member promote` */
export const memberPromote: Run<object> = async ({ client, printer }, args) => {
  const id = memberIdOf(args);
  printer.memberPromote(id, await client.memberPromote(id));
};

function memberIdOf(args: readonly string[]): bigint {
  const [text] = args;
  if (text === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.badArguments, "member ID is not provided");
  }
  const id = parseHexId(text);
  if (typeof id === "bigint") return id;
  throw new CommandFailure(ExitCode.badArguments, `bad member ID arg (${id}), expecting ID in Hex`);
}

/** Checks the URLs before they are sent, as etcd's client does. */
function urlsOf(text: string | undefined): string[] {
  if (text === undefined || text === "") {
    throw new CommandFailure(ExitCode.badArguments, "member peer urls not provided");
  }
  const urls = text.split(",");
  const parsed = parsePeerUrls(urls);
  if ("fault" in parsed) throw new CommandFailure(ExitCode.error, parsed.fault);
  return urls;
}

/** `move-leader`. The request is sent to the leader, which is searched among the endpoints. */
export const moveLeader: Run<object> = async ({ globals, client, printer }, args) => {
  const [text] = args;
  if (text === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.badArguments, "move-leader command needs 1 argument");
  }
  const target = parseHexId(text);
  if (typeof target === "string") throw new CommandFailure(ExitCode.badArguments, target);
  for (const endpoint of globals.endpoints) {
    const { header, leader } = await client.status(endpoint);
    if (leader !== header?.memberId) continue;
    printer.moveLeader(leader, target, await client.moveLeader(endpoint, target));
    return;
  }
  const detail = `no leader endpoint given at [${globals.endpoints.join(" ")}]`;
  const advice = "add the leader to --endpoints: `walnut endpoint status --cluster` shows which member it is";
  throw new CommandFailure(ExitCode.badArguments, detail, { advice });
};

/** `alarm list` */
export const alarmList: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "alarm list command accepts no arguments");
  printer.alarm(await client.alarm(AlarmRequest.create()));
};

/** `alarm disarm`. Lists all alarms, then clears each, as etcd's client does. */
export const alarmDisarm: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "alarm disarm command accepts no arguments");
  const raised = await client.alarm(AlarmRequest.create());
  const answer = { header: undefined, alarms: [] as typeof raised.alarms };
  for (const { memberID, alarm } of raised.alarms) {
    const { DEACTIVATE } = AlarmRequest_AlarmAction;
    answer.alarms.push(...(await client.alarm({ action: DEACTIVATE, memberID, alarm })).alarms);
  }
  printer.alarm(answer);
};

/** The flags of `defrag`. */
export interface DefragFlags extends TimeoutFlag {
  readonly cluster?: boolean;
  readonly dataDir: string;
}

/** `defrag` */
export const defrag: Run<DefragFlags> = async (context, _args, { cluster, dataDir, timeout }) => {
  const { io, client } = context;
  const { defragLockTimeoutMs, defragShowsTime } = context.globals.behaviour;
  if (dataDir !== "") {
    const { defragmentDirectory } = await import("../defrag/defrag.js"); // loads the modules that open files
    await defragmentDirectory(dataDir, timeout ?? defragLockTimeoutMs, io);
    return;
  }
  let failed = false;
  for (const endpoint of await endpointsOf(context, cluster)) {
    const began = io.now();
    const took = (end: string): string => (defragShowsTime ? `. took ${formatDuration(io.now() - began)}${end}` : "");
    try {
      await client.defragment(endpoint);
      io.out(`Finished defragmenting etcd member[${endpoint}]${took("")}\n`);
    } catch (error) {
      failed = true;
      io.err(`Failed to defragment etcd member[${endpoint}]${took(".")} (${describeCallError(error)})\n`);
    }
  }
  const advice = "the lines above show which one, and why: run the command again for that endpoint";
  if (failed) throw new CommandFailure(ExitCode.error, "a member was not defragmented", { isReported: true, advice });
};

/** `endpoint status` */
export const endpointStatus: Run<{ cluster?: boolean }> = async (context, _args, { cluster }) => {
  const { list, last } = await askEach(context, cluster, "status", (endpoint) => context.client.status(endpoint));
  context.printer.endpointStatus(list);
  if (last !== undefined) throw new CommandFailure(ExitCode.error, describeError(last), { isReported: true });
};

/** `endpoint hashkv` */
export const endpointHashKv: Run<{ cluster?: boolean; rev: number }> = async (context, _args, { cluster, rev }) => {
  const { list, last } = await askEach(context, cluster, "hash", (endpoint) => context.client.hashKv(endpoint, rev));
  context.printer.endpointHashKv(list);
  if (last !== undefined) throw last;
};

async function askEach<Response>(
  context: CommandContext,
  cluster: boolean | undefined,
  what: string,
  ask: (endpoint: string) => Promise<Response>,
): Promise<{ list: AtEndpoint<Response>[]; last: Error | undefined }> {
  const list: AtEndpoint<Response>[] = [];
  let last: Error | undefined;
  for (const endpoint of await endpointsOf(context, cluster)) {
    try {
      list.push({ endpoint, response: await ask(endpoint) });
    } catch (error) {
      last = error instanceof Error ? error : new Error(String(error));
      context.io.err(`Failed to get the ${what} of endpoint ${endpoint} (${describeCallError(error)})\n`);
    }
  }
  return { list, last };
}

/** `endpoint health` */
export const endpointHealth: Run<{ cluster?: boolean }> = async (context, _args, { cluster }) => {
  const endpoints = await endpointsOf(context, cluster);
  const list = await Promise.all(endpoints.map((endpoint) => checkHealth(context.globals, endpoint)));
  context.printer.endpointHealth(list);
  const advice = "the lines above show which endpoint is unhealthy, and why";
  if (list.some(({ error }) => error !== "")) throw new CommandFailure(ExitCode.error, "unhealthy cluster", { advice });
};

/** An endpoint is healthy if it answers a linearizable read and there is no alarm. Each is checked with a separate client. */
async function checkHealth(globals: Globals, endpoint: string): Promise<EndpointHealth> {
  const client = openClient(globals, [endpoint]);
  const start = performance.now();
  let took = "";
  try {
    const key = new TextEncoder().encode("health");
    try {
      await client.range({ ...RangeRequest.create(), key });
    } catch (error) {
      // A missing permission is an answer of the cluster, too.
      if (!(error instanceof RpcError) || error.text !== "etcdserver: permission denied") throw error;
    } finally {
      took = formatDuration(performance.now() - start);
    }
    const error = await alarmsOf(client);
    return { endpoint, health: error === "", took, error };
  } catch (error) {
    return { endpoint, health: false, took, error: describeCallError(error) };
  } finally {
    client.close();
  }
}

async function alarmsOf(client: Client): Promise<string> {
  try {
    const { alarms } = await client.alarm(AlarmRequest.create());
    if (alarms.length === 0) return "";
    return `Active Alarm(s): ${alarms.map(({ alarm }) => `${alarmName(alarm)} `).join("")}`;
  } catch {
    return "Unable to fetch the alarm list";
  }
}

/** `snapshot save` */
export const snapshotSave: Run<object> = async ({ io, globals, client }, args) => {
  const [path] = args;
  if (path === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.badArguments, globals.behaviour.snapshotSaveUsage);
  }
  const [endpoint, ...others] = globals.hasListedEndpoints ? [await currentEndpoint(globals)] : globals.endpoints;
  if (endpoint === undefined || others.length > 0) {
    const sentence = `snapshot must be requested to one selected node, not multiple [${globals.endpoints.join(" ")}]`;
    throw new CommandFailure(ExitCode.interrupted, sentence);
  }
  const timeoutMs = globals.commandTimeoutGiven ? globals.commandTimeoutMs : undefined;
  const version = await saveSnapshot(client, endpoint, path, timeoutMs, io);
  const report = path === STANDARD_OUTPUT ? io.err : io.out;
  report(path === STANDARD_OUTPUT ? "Snapshot written to standard output\n" : `Snapshot saved at ${path}\n`);
  if (version !== "" && globals.behaviour.snapshotShowsVersion) report(`Server version ${version}\n`);
};

/** The first endpoint that serves a linearizable read, and so has all data; without a quorum, the first of all. */
export async function currentEndpoint(globals: Globals): Promise<string> {
  const [first = "", ...others] = globals.endpoints;
  if (others.length === 0) return first;
  const clients = globals.endpoints.map((endpoint) => ({ endpoint, client: openClient(globals, [endpoint]) }));
  try {
    const reads = clients.map(({ endpoint, client }) => client.memberList(true).then(() => endpoint));
    return await Promise.any(reads).catch(() => first);
  } finally {
    for (const { client } of clients) client.close();
  }
}

async function endpointsOf(
  { globals, client }: CommandContext,
  cluster: boolean | undefined,
): Promise<readonly string[]> {
  if (cluster !== true) return globals.endpoints;
  try {
    const { members } = await client.memberList(true);
    return members.flatMap(({ clientURLs }) => clientURLs);
  } catch (cause) {
    const detail = `failed to fetch endpoints from etcd cluster member list: ${describeCallError(cause)}`;
    throw new CommandFailure(ExitCode.error, detail, { cause });
  }
}
