/**
 * Users and their permissions. Each question is an entry in the cluster's log, so none is repeated
 * in the background.
 *
 * Invariant: an application is asked only what etcd tells every user: its own roles, and their
 * permissions.
 */
import { compareBytes, equalBytes } from "../../../base/binary/bytes.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { escapeLine } from "../../../base/display/control-characters.ts";
import { wallNow } from "../../../base/platform/node/real-time.ts";
import { AuthDefinition } from "../../../base/proto/generated/etcdserverpb/auth.ts";
import type * as authpb from "../../../base/proto/generated/authpb/auth.ts";
import { certificatesIn } from "../../../client/http-page.ts";
import { EVERYTHING_FROM, prefixEnd } from "../../../base/key-ranges.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { Client, ClientOptions } from "../../../client/client.ts";
import { RpcError } from "../../../client/errors.ts";
import {
  overlaps,
  type KeyInterval,
  intervalOfKey,
  intervalOfPrefix,
} from "../../history/key-interval.ts";
import type { Wording } from "../dependencies.ts";
import { bytesOfId, nameOf } from "../name.ts";
import type { CertificateView, PermissionView, UsersView, ViewerView } from "./views.ts";

const { methods } = AuthDefinition;
const CALLS_AT_ONCE = 16;
const HEALTH_KEY = utf8FromText("health");
/** Without a quorum these questions have no answer, and the page must open then, too. */
const VIEWER_TIMEOUT_MS = 3_000;

/** A certificate in the record of a cluster directory. */
export interface IssuedCertificate extends CertificateView {
  readonly user: string;
}

type KeyWording = Pick<Wording, "key">;

export const isDenied = (error: unknown): boolean =>
  error instanceof RpcError && error.text.endsWith("permission denied");

/** The user that a server sees: that of the login, or else the common name of the certificate. */
export function maybeUserName({ user, token, tls }: ClientOptions): string | undefined {
  if (user !== undefined || token !== undefined) return user?.name;
  const name: unknown = certificatesIn(tls?.cert)[0]?.toLegacyObject().subject?.CN;
  return typeof name === "string" ? name : undefined;
}

/** What the user may read and write; null if that is everything, or if the cluster does not say. */
export async function readViewer(
  wording: KeyWording,
  client: Client,
  name: string | undefined,
): Promise<ViewerView | null> {
  if (name === undefined || name === "root") return null;
  const options = { timeoutMs: VIEWER_TIMEOUT_MS };
  try {
    const user = await client.auth(methods.userGet, { name }, options).catch(unlessMissing);
    if (user?.roles.includes("root") === true) return null;
    const roles = await inBatches(user?.roles ?? [], (role) =>
      permissionsOf(wording, client, role),
    );
    const permissions = roles.flat();
    const prefixes = readablePrefixes(permissions);
    const viewer = { name: escapeLine(name), exists: user !== undefined, permissions, prefixes };
    return (await isRestricted(client, viewer)) ? viewer : null;
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return null;
  }
}

/**
 * Whether the permissions apply, which they do not while authentication is disabled. Only root may
 * ask for that, and `doctor` would report the question as a denial. It leaves out the denied reads
 * of the key that health probes use.
 */
async function isRestricted(client: Client, viewer: ViewerView): Promise<boolean> {
  if (mayRead(viewer, HEALTH_KEY)) return true;
  try {
    const request = RangeRequest.create({ key: HEALTH_KEY, countOnly: true, serializable: true });
    await client.range(request, { timeoutMs: VIEWER_TIMEOUT_MS });
    return false;
  } catch (error) {
    if (isDenied(error) || isMissing(error)) return true;
    throw error;
  }
}

/** Whether a permission of the user allows it to read the key. */
export function mayRead(viewer: ViewerView, key: Uint8Array): boolean {
  return readableSpans(viewer).some((span) => overlaps(span, intervalOfKey(key)));
}

/** @param issued undefined without a cluster directory @throws RpcError */
export async function readUsers(
  wording: KeyWording,
  client: Client,
  issued: readonly IssuedCertificate[] | undefined,
): Promise<UsersView> {
  const time = wallNow();
  const [{ users }, { enabled }] = await Promise.all([
    client.auth(methods.userList, {}),
    client.auth(methods.authStatus, {}),
  ]);
  const answers = await inBatches(users, (name) =>
    client.auth(methods.userGet, { name }).catch(unlessMissing),
  );
  const rolesOf = new Map(users.map((name, i) => [name, answers[i]?.roles]));
  const roles = [...new Set(answers.flatMap((answer) => answer?.roles ?? []))].filter(
    (role) => role !== "root",
  );
  const granted = await inBatches(roles, (role) => permissionsOf(wording, client, role));
  const names = new Set([...users, ...(issued ?? []).map(({ user }) => user)]);
  return {
    time,
    isAuthEnabled: enabled,
    hasRecord: issued !== undefined,
    users: [...names].map((name) => {
      const own = rolesOf.get(name);
      return {
        name: escapeLine(name),
        exists: own !== undefined,
        roles: (own ?? []).map(escapeLine),
        permissions: (own ?? []).flatMap((role) => granted[roles.indexOf(role)] ?? []),
        certificates: (issued ?? []).filter(({ user }) => user === name).toReversed(),
      };
    }),
  };
}

async function permissionsOf(
  wording: KeyWording,
  client: Client,
  role: string,
): Promise<PermissionView[]> {
  const answer = await client.auth(methods.roleGet, { role }).catch(unlessMissing);
  return (answer?.perm ?? []).map((permission) => permissionView(wording, permission));
}

function permissionView(
  wording: KeyWording,
  { permType, key, rangeEnd }: authpb.Permission,
): PermissionView {
  const access = (["read", "write", "read and write"] as const)[permType as 0 | 1 | 2] ?? "write";
  const isOpen = equalBytes(rangeEnd, EVERYTHING_FROM);
  if (isOpen && compareBytes(key, EVERYTHING_FROM) <= 0) {
    return { access, kind: "prefix", key: nameOf(wording, new Uint8Array(0)), end: null };
  }
  let kind: "key" | "prefix" | "range" = "range";
  if (rangeEnd.length === 0) kind = "key";
  else if (equalBytes(rangeEnd, prefixEnd(key))) kind = "prefix";
  return {
    access,
    kind,
    key: nameOf(wording, key),
    end: kind === "range" && !isOpen ? nameOf(wording, rangeEnd) : null,
  };
}

/** All keys that the user may read, in the order of their beginnings. */
export function readableSpans({ permissions }: ViewerView): KeyInterval[] {
  const spans = permissions
    .filter(({ access }) => access !== "write")
    .map(({ kind, key, end }): KeyInterval => {
      const low = bytesOfId(key.id)!;
      if (kind === "range") return { low, high: end === null ? undefined : bytesOfId(end.id) };
      return kind === "key" ? intervalOfKey(low) : intervalOfPrefix(low);
    });
  return spans.sort((a, b) => compareBytes(a.low, b.low));
}

/** In the order of the keys, without those that lie within another. */
function readablePrefixes(permissions: readonly PermissionView[]): string[] {
  const all = permissions.filter(({ kind, access }) => kind === "prefix" && access !== "write");
  const outer: Uint8Array[] = [];
  for (const prefix of all.map(({ key }) => bytesOfId(key.id)!).sort(compareBytes)) {
    const last = outer.at(-1);
    if (last === undefined || !equalBytes(last, prefix.subarray(0, last.length))) {
      outer.push(prefix);
    }
  }
  return outer.map((prefix) => Buffer.from(prefix).toString("base64url"));
}

const isMissing = (error: unknown): boolean =>
  error instanceof RpcError && /(user|role) name not found$/.test(error.text);

/** A user or a role may have been deleted since it was listed. */
function unlessMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}

async function inBatches<Answer>(
  names: readonly string[],
  ask: (name: string) => Promise<Answer>,
): Promise<Answer[]> {
  const answers: Answer[] = [];
  for (let i = 0; i < names.length; i += CALLS_AT_ONCE) {
    answers.push(...(await Promise.all(names.slice(i, i + CALLS_AT_ONCE).map(ask))));
  }
  return answers;
}
