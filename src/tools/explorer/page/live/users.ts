/**
 * Shows the permissions in a running cluster on the web page of `walnut open`. A user with the role
 * root sees all users, with their permissions and certificates. Any other user sees only which keys
 * it may use itself.
 */
import type { CertificateView, PermissionView, UsersView, ViewerView } from "../../live/views.ts";
import { byteStringOfId, linkTo } from "../address.ts";
import { fetchView } from "../api.ts";
import {
  type Child,
  element,
  leadParagraph,
  noteParagraph,
  noteSpan,
  prose,
  viewTitle,
} from "../dom.ts";
import { countText, timeText } from "../format.ts";
import { showAsOf } from "../freshness.ts";
import type { ViewContext } from "../view-context.ts";
import { badge, cardNote, cardTable, type Column, type Tone, untitledCard } from "./parts.ts";

type User = UsersView["users"][number];

const CERTIFICATE_TONES: Readonly<Record<CertificateView["state"], Tone>> = {
  valid: "good",
  expired: "warning",
  untrusted: "warning",
  revoked: "critical",
};

const PERMISSION_COLUMNS: readonly Column[] = [["Keys", "key"], ["Permission"]];

/** Reads all users once, and shows them. This view is not polled. */
export async function showUsers(context: ViewContext): Promise<void> {
  const view = await fetchView<UsersView>("users", context.parameters, context.signal);
  // The cluster directory, which `--cluster-dir` names, has the cluster's certificate authority and
  // its record of the issued certificates. `hasRecord` says whether that flag was given.
  const { time, isAuthEnabled, hasRecord, users } = view;
  showAsOf({ how: "read", time, revision: null });

  // The list also has the names that only a certificate has. Those are not counted as users.
  const userCount = users.filter(({ exists }) => exists).length;
  const certificatesNote = hasRecord
    ? "These are the certificates that this copy of the cluster directory has recorded. `walnut authority revoke SERIAL` revokes one."
    : "Run `walnut open` with `--cluster-dir` to see the certificates that the cluster directory has issued.";
  context.replaceContent([
    viewTitle(undefined, "Users"),
    leadParagraph(countText(userCount, "user")),
    isAuthEnabled ? undefined : disabledAuthWarning(),
    untitledCard("Users", users.length === 0 ? cardNote("There are no users.") : userTable(view)),
    noteParagraph(...prose(certificatesNote)),
  ]);
}

/** Lists the permissions of a user without the role root, in place of keys that it may not list. */
export function limitedUserPage({ name, exists, permissions }: ViewerView): HTMLElement[] {
  const rows = permissions.map((permission, i) => {
    const mayRead = permission.access !== "write";
    return { id: String(i), cells: [permittedKeys(permission, mayRead), permission.access] };
  });
  const emptyText = exists
    ? "This user has no permissions."
    : "The cluster has no user of this name.";
  const content =
    rows.length === 0 ? cardNote(emptyText) : cardTable("permissions", PERMISSION_COLUMNS, rows);
  return [
    viewTitle(undefined, "Keys of ", element("code", {}, name)),
    leadParagraph("The page shows only what this user may read."),
    untitledCard("Permissions", content),
  ];
}

/** Whether the prefix with this ID lies within one of the prefixes that the user may read. */
export function mayListPrefix({ prefixes }: ViewerView, prefixId: string): boolean {
  return prefixes.some((readableId) =>
    byteStringOfId(prefixId).startsWith(byteStringOfId(readableId)),
  );
}

function disabledAuthWarning(): HTMLElement {
  const text = "Authentication is disabled, so every client can read and change all keys.";
  return element("p", { class: "caution" }, text);
}

/** The table has a column of certificates only if `--cluster-dir` was given, which has their record. */
function userTable({ users, hasRecord }: UsersView): HTMLElement {
  const columns: Column[] = [["User"], ["Permissions"]];
  if (hasRecord) columns.push(["Certificates"]);

  const rows = users.map((user) => {
    const cells = [nameCell(user), permissionsCell(user)];
    if (hasRecord) cells.push(certificatesCell(user));
    return { id: user.name, cells };
  });
  return cardTable("users", columns, rows);
}

function nameCell({ name, exists, roles }: User): HTMLElement[] {
  return [element("strong", {}, name), noteLine(exists ? rolesText(roles) : "no such user")];
}

function rolesText(roles: readonly string[]): string {
  if (roles.length === 0) return "no role";
  return `${roles.length === 1 ? "role" : "roles"} ${roles.join(", ")}`;
}

function permissionsCell({ roles, permissions }: User): HTMLElement[] {
  if (roles.includes("root")) return [element("div", {}, "everything")];
  if (permissions.length === 0) return [noteLine("none")];
  return permissions.map((permission) =>
    element("div", {}, noteSpan(`${permission.access} `), ...permittedKeys(permission, true)),
  );
}

function certificatesCell({ certificates }: User): HTMLElement[] {
  if (certificates.length === 0) return [noteLine("none recorded")];
  return certificates.map(certificateBox);
}

/** Names the keys that a permission covers. A single key or a prefix can be a link to its view. */
function permittedKeys({ kind, key, end }: PermissionView, isLink: boolean): Child[] {
  if (kind === "range") {
    if (end === null) return ["from ", keySpan(key.text), " on"];
    return ["from ", keySpan(key.text), " to before ", keySpan(end.text)];
  }

  // The empty prefix, whose ID is empty, covers all keys.
  const text = key.id === "" ? "all keys" : key.text;
  const href = linkTo(kind === "key" ? "versions" : "browse", { key: key.id });
  const name = isLink ? element("a", { href, class: "key" }, text) : keySpan(text);
  return kind === "key" ? [name, noteSpan(" (this key only)")] : [name];
}

function certificateBox({ serial, state, issuedAt, expiresAt }: CertificateView): HTMLElement {
  const times: string[] = [];
  if (issuedAt !== null) times.push(`issued ${timeText(issuedAt)}`);
  if (expiresAt !== null) {
    const verb = state === "expired" ? "expired" : "expires";
    times.push(`${verb} ${timeText(expiresAt)}`);
  }
  return element(
    "div",
    { class: "certificate" },
    badge(CERTIFICATE_TONES[state], state),
    " ",
    keySpan(serial),
    noteLine(times.join(", ")),
  );
}

function keySpan(text: string): HTMLElement {
  return element("span", { class: "key" }, text);
}

function noteLine(text: string): HTMLElement {
  return element("div", { class: "note" }, text);
}
