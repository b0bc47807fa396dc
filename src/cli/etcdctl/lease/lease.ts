/**
 * The commands `lease grant`, `revoke`, `timetolive`, `list` and `keep-alive`, with etcdctl's
 * output, errors and exit codes.
 */
import { quoteBytes } from "../../../base/go/go-quote.ts";
import { signedLeaseText } from "../../../base/display/lease-text.ts";
import { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import {
  type LeaseKeepAliveResponse,
  LeaseRevokeResponse,
  type LeaseTimeToLiveResponse,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import { describeError } from "../../../base/errors.ts";
import type { Client } from "../../../client/client.ts";
import type { Run } from "../../command/command.ts";
import { badArguments, CommandFailure, ExitCode, rejectArguments } from "../../io/failure.ts";
import { onlyArgument } from "../../command/only-argument.ts";
import type { Globals } from "../../connection/global-flags.ts";
import type { GoJson } from "../../print/responses/go-json.ts";
import { parseInteger64 } from "../../io/go-text.ts";
import { headerFields, headerJson } from "../../print/responses/messages-json.ts";

export const leaseGrant: Run<object> = async ({ globals, client, printer }, args) => {
  const text = onlyArgument(args, "lease grant command needs TTL argument");
  const ttl = parseInteger64(text, 10);
  if (typeof ttl === "string") throw badArguments(`bad TTL (${ttl})`);
  const response = await client
    .leaseGrant({ ID: 0n, TTL: Number(ttl) })
    .catch((cause: unknown) => throwWithContext("failed to grant lease", cause));
  const { header, ID, TTL, error } = response;

  printer.show({
    simple: `lease ${signedLeaseText(ID)} granted with TTL(${TTL}s)\n`,
    header,
    fields: [idLine(globals, ID), fieldLine("TTL", TTL)],
    json: jsonWithEmbeddedHeader(header, [
      ["ID", ID, "always"],
      ["TTL", TTL, "always"],
      ["Error", error, "always"],
    ]),
    protobuf: headerBytes(header),
  });
};

export const leaseRevoke: Run<object> = async ({ client, printer }, args) => {
  const text = onlyArgument(args, "lease revoke command needs 1 argument");
  const id = parseLeaseId(text);
  const response = await client
    .leaseRevoke(id)
    .catch((cause: unknown) => throwWithContext("failed to revoke lease", cause));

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
  const text = onlyArgument(args, "lease timetolive command needs lease ID as argument");
  const response = await failAsBadConnection(
    client.leaseTimeToLive({ ID: parseLeaseId(text), keys: keys === true }),
  );
  const { header, ID, TTL, grantedTTL } = response;

  printer.show({
    simple: timeToLiveText(response, keys === true),
    header,
    fields: [
      idLine(globals, ID),
      fieldLine("TTL", TTL),
      fieldLine("GrantedTTL", grantedTTL),
      ...response.keys.map((key) => fieldLine("Key", quoteBytes(key))),
    ],
    json: jsonWithEmbeddedHeader(header, [
      ["id", ID, "always"],
      ["ttl", TTL, "always"],
      ["granted-ttl", grantedTTL, "always"],
      ["keys", response.keys.length === 0 ? undefined : response.keys, "always"],
    ]),
    protobuf: headerBytes(header),
  });
};

/** Formats the response of `lease timetolive` for the format `simple`. */
function timeToLiveText(
  { ID, TTL, grantedTTL, keys }: LeaseTimeToLiveResponse,
  withKeys: boolean,
): string | Uint8Array {
  if (grantedTTL === 0 && TTL === -1) return `lease ${signedLeaseText(ID)} already expired\n`;
  const times = `lease ${signedLeaseText(ID)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)`;
  if (!withKeys) return `${times}\n`;

  // Keys need not be UTF-8, so this line is joined as bytes.
  const keyParts = keys.flatMap((key, position) => (position === 0 ? [key] : [" ", key]));
  const parts = [times, ", attached keys([", ...keyParts, "])\n"];
  return Buffer.concat(parts.map((part) => Buffer.from(part)));
}

export const leaseList: Run<object> = async ({ globals, client, printer }, args) => {
  rejectArguments(args, "lease list command accepts no arguments");
  const { header, leases } = await failAsBadConnection(client.leaseLeases());

  printer.show({
    simple: [
      `found ${leases.length} leases`,
      ...leases.map(({ ID }) => signedLeaseText(ID)),
      "",
    ].join("\n"),
    header,
    fields: leases.map(({ ID }) => idLine(globals, ID)),
    json: jsonWithEmbeddedHeader(header, [
      ["leases", leases.map(({ ID }) => ({ fields: [["id", ID, "always"]] }) as const), "always"],
    ]),
    protobuf: headerBytes(header),
  });
};

/** Renews a lease until it expires or is revoked, or with `--once` a single time. */
export const leaseKeepAlive: Run<{ once?: boolean }> = async (context, args, { once }) => {
  const text = onlyArgument(args, "lease keep-alive command needs lease ID as argument");
  const id = parseLeaseId(text);
  const { globals, printer, client, io } = context;
  const printRenewal = (response: LeaseKeepAliveResponse): void => {
    const { header, ID, TTL } = response;
    printer.show({
      simple: `lease ${signedLeaseText(ID)} keepalived with TTL(${TTL})\n`,
      header,
      fields: [idLine(globals, ID), fieldLine("TTL", TTL)],
      json: jsonWithEmbeddedHeader(header, [
        ["ID", ID, "always"],
        ["TTL", TTL, "always"],
      ]),
      protobuf: headerBytes(header),
    });
  };

  if (once === true) {
    printRenewal(await failAsBadConnection(renewOnce(client, id)));
    return;
  }
  for await (const response of client.leaseKeepAlive(id)) printRenewal(response);
  if (printer.format === "simple") io.out(`lease ${signedLeaseText(id)} expired or revoked.\n`);
};

/** Renews a lease once. A missing lease is an error here, as in etcd's client. */
async function renewOnce(client: Client, id: bigint): Promise<LeaseKeepAliveResponse> {
  for await (const response of client.leaseKeepAlive(id)) return response;
  throw new CommandFailure(ExitCode.badConnection, "etcdserver: requested lease not found");
}

/** Returns one line of the format `fields`. */
function fieldLine(name: string, value: string | number | bigint): string {
  return `"${name}" : ${value}`;
}

/** Returns the line of the format `fields` for a lease's ID. */
function idLine({ hex, behaviour }: Globals, id: bigint): string {
  return fieldLine("ID", hex && behaviour.fieldsShowHexIds ? signedLeaseText(id) : id);
}

function parseLeaseId(text: string): bigint {
  const id = parseInteger64(text, 16);
  if (typeof id === "bigint") return id;
  throw badArguments(`bad lease ID arg (${id}), expecting ID in Hex`);
}

/**
 * Returns the output for the format `protobuf`. etcd's client embeds the header in a struct of its
 * own, and etcdctl encodes only that header.
 */
function headerBytes(header: ResponseHeader | undefined): Uint8Array {
  return header === undefined ? new Uint8Array(0) : ResponseHeader.encode(header).finish();
}

/**
 * Describes a response for the format `json`. etcd's client embeds the header in these responses,
 * so the header's fields are on the same level as `fields`.
 */
function jsonWithEmbeddedHeader(
  header: ResponseHeader | undefined,
  fields: readonly (readonly [name: string, value: GoJson, always?: "always"])[],
): GoJson {
  return { fields: [...headerFields(header), ...fields] };
}

/** Fails with a sentence that says what has failed, followed by the cause in parentheses. */
function throwWithContext(sentence: string, cause: unknown): never {
  throw new CommandFailure(ExitCode.error, `${sentence} (${describeError(cause)})`, { cause });
}

/** Awaits a call. Any error gets the exit code of a bad connection, as it does in etcdctl. */
async function failAsBadConnection<Response>(call: Promise<Response>): Promise<Response> {
  try {
    return await call;
  } catch (cause) {
    if (cause instanceof CommandFailure) throw cause;
    throw new CommandFailure(ExitCode.badConnection, describeError(cause), { cause });
  }
}
