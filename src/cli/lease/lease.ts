/** The commands of `lease`, and their output. */
import { quoteBytes } from "../../base/go/go-quote.ts";
import { signedLeaseText } from "../../base/display/lease-text.ts";
import { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.ts";
import {
  type LeaseKeepAliveResponse,
  LeaseRevokeResponse,
  type LeaseTimeToLiveResponse,
} from "../../base/proto/generated/etcdserverpb/lease.ts";
import type { Client } from "../../client/client.ts";
import type { Run } from "../command-line/command.ts";
import {
  badArguments,
  CommandFailure,
  ExitCode,
  rejectArguments,
} from "../command-line/failure.ts";
import type { Globals } from "../connection/global-flags.ts";
import type { GoJson } from "../command-line/go-json.ts";
import { parseInteger64 } from "../command-line/go-text.ts";
import { headerFields, headerJson } from "../print/messages-json.ts";

export const leaseGrant: Run<object> = async ({ globals, client, printer }, args) => {
  const [text] = args;
  if (text === undefined || args.length !== 1) {
    throw badArguments("lease grant command needs TTL argument");
  }
  const ttl = parseInteger64(text, 10);
  if (typeof ttl === "string") throw badArguments(`bad TTL (${ttl})`);
  const response = await client
    .leaseGrant({ ID: 0n, TTL: Number(ttl) })
    .catch((cause: unknown) => fail("failed to grant lease", cause));
  const { header, ID, TTL, error } = response;
  printer.show({
    simple: `lease ${signedLeaseText(ID)} granted with TTL(${TTL}s)\n`,
    header,
    fields: [idField(globals, ID), field("TTL", TTL)],
    json: flat(header, [
      ["ID", ID, "always"],
      ["TTL", TTL, "always"],
      ["Error", error, "always"],
    ]),
    protobuf: headerBytes(header),
  });
};

export const leaseRevoke: Run<object> = async ({ client, printer }, args) => {
  const [text] = args;
  if (text === undefined || args.length !== 1) {
    throw badArguments("lease revoke command needs 1 argument");
  }
  const id = leaseOf(text);
  const response = await client
    .leaseRevoke(id)
    .catch((cause: unknown) => fail("failed to revoke lease", cause));
  printer.show({
    simple: `lease ${signedLeaseText(id)} revoked\n`,
    header: response.header,
    fields: [],
    json: { fields: [["header", headerJson(response.header)]] },
    protobuf: LeaseRevokeResponse.encode(response).finish(),
  });
};

export const leaseTimeToLive: Run<{ keys?: boolean }> = async (
  { globals, client, printer },
  args,
  { keys },
) => {
  const [text] = args;
  if (text === undefined || args.length !== 1) {
    throw badArguments("lease timetolive command needs lease ID as argument");
  }
  const response = await atServer(
    client.leaseTimeToLive({ ID: leaseOf(text), keys: keys === true }),
  );
  const { header, ID, TTL, grantedTTL } = response;
  printer.show({
    simple: describeTime(response, keys === true),
    header,
    fields: [
      idField(globals, ID),
      field("TTL", TTL),
      field("GrantedTTL", grantedTTL),
      ...response.keys.map((key) => field("Key", quoteBytes(key))),
    ],
    json: flat(header, [
      ["id", ID, "always"],
      ["ttl", TTL, "always"],
      ["granted-ttl", grantedTTL, "always"],
      ["keys", response.keys.length === 0 ? undefined : response.keys, "always"],
    ]),
    protobuf: headerBytes(header),
  });
};

function describeTime(
  { ID, TTL, grantedTTL, keys }: LeaseTimeToLiveResponse,
  withKeys: boolean,
): string | Uint8Array {
  if (grantedTTL === 0 && TTL === -1) return `lease ${signedLeaseText(ID)} already expired\n`;
  const times = `lease ${signedLeaseText(ID)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)`;
  if (!withKeys) return `${times}\n`;
  const parts = keys.flatMap((key, i) => (i === 0 ? [key] : [" ", key]));
  return Buffer.concat(
    [times, ", attached keys([", ...parts, "])\n"].map((part) => Buffer.from(part as Uint8Array)),
  );
}

export const leaseList: Run<object> = async ({ globals, client, printer }, args) => {
  rejectArguments(args, "lease list command accepts no arguments");
  const { header, leases } = await atServer(client.leaseLeases());
  printer.show({
    simple: [
      `found ${leases.length} leases`,
      ...leases.map(({ ID }) => signedLeaseText(ID)),
      "",
    ].join("\n"),
    header,
    fields: leases.map(({ ID }) => idField(globals, ID)),
    json: flat(header, [
      ["leases", leases.map(({ ID }) => ({ fields: [["id", ID, "always"]] }) as const), "always"],
    ]),
    protobuf: headerBytes(header),
  });
};

export const leaseKeepAlive: Run<{ once?: boolean }> = async (context, args, { once }) => {
  const [text] = args;
  if (text === undefined || args.length !== 1) {
    throw badArguments("lease keep-alive command needs lease ID as argument");
  }
  const id = leaseOf(text);
  const { globals, printer, client, io } = context;
  const show = (response: LeaseKeepAliveResponse): void => {
    const { header, ID, TTL } = response;
    printer.show({
      simple: `lease ${signedLeaseText(ID)} keepalived with TTL(${TTL})\n`,
      header,
      fields: [idField(globals, ID), field("TTL", TTL)],
      json: flat(header, [
        ["ID", ID, "always"],
        ["TTL", TTL, "always"],
      ]),
      protobuf: headerBytes(header),
    });
  };
  if (once === true) {
    show(await atServer(renewOnce(client, id)));
    return;
  }
  for await (const response of client.leaseKeepAlive(id)) show(response);
  if (printer.format === "simple") io.out(`lease ${signedLeaseText(id)} expired or revoked.\n`);
};

/** Renews a lease once. A missing lease is an error here, as in etcd's client. */
async function renewOnce(client: Client, id: bigint): Promise<LeaseKeepAliveResponse> {
  for await (const response of client.leaseKeepAlive(id)) return response;
  throw new CommandFailure(ExitCode.badConnection, "etcdserver: requested lease not found");
}

function field(name: string, value: string | number | bigint): string {
  return `"${name}" : ${value}`;
}

function idField({ hex, behaviour }: Globals, id: bigint): string {
  return field("ID", hex && behaviour.fieldsShowHexIds ? signedLeaseText(id) : id);
}

function leaseOf(text: string): bigint {
  const id = parseInteger64(text, 16);
  if (typeof id === "bigint") return id;
  throw badArguments(`bad lease ID arg (${id}), expecting ID in Hex`);
}

function headerBytes(header: ResponseHeader | undefined): Uint8Array {
  return header === undefined ? new Uint8Array(0) : ResponseHeader.encode(header).finish();
}

/**
 * etcd's client embeds the header in these responses, so its fields are on the same level as the
 * others.
 */
function flat(
  header: ResponseHeader | undefined,
  fields: readonly (readonly [name: string, value: GoJson, always?: "always"])[],
): GoJson {
  return { fields: [...headerFields(header), ...fields] };
}

function fail(what: string, cause: unknown): never {
  throw new CommandFailure(
    ExitCode.error,
    `${what} (${cause instanceof Error ? cause.message : String(cause)})`,
    {
      cause,
    },
  );
}

/** Reports any error as a bad connection, as etcdctl does here. */
async function atServer<Answer>(answer: Promise<Answer>): Promise<Answer> {
  try {
    return await answer;
  } catch (cause) {
    if (cause instanceof CommandFailure) throw cause;
    throw new CommandFailure(
      ExitCode.badConnection,
      cause instanceof Error ? cause.message : String(cause),
      { cause },
    );
  }
}
