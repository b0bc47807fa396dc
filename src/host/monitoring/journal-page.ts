/**
 * Shows autopilot's journal to clients: on the page `GET /walnut/autopilot`, and as the reason that
 * the stand-in gives while no member serves.
 *
 * The journal is needed most while no member runs that could check a client's permissions. So any
 * client may read it, but what a client sees depends on what is known about it:
 *
 * - Anybody sees the timestamps, and the codes that `/metrics` also has as labels.
 * - A user, that is a client that may read the member list, also sees the reasons. They contain
 *   names of members, URLs and paths.
 * - Only root sees the backup's URL and the errors of the backup storage.
 *
 * A stranger is a client without a certificate that the client port would turn away
 * (`server/api/strangers.ts`). It never counts as a user.
 */
import type { Journal, JournalRow } from "../../autopilot/journal.ts";
import type { AutopilotSettings } from "../../autopilot/settings.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import type { ClientSecurity } from "../../net/grpc/handler.ts";
import type { HttpRequest } from "../../net/http/messages.ts";
import { onlyGet } from "../../server/api/http.ts";
import { isUser, rejectionUnlessRoot } from "../../server/api/root-only.ts";
import type { PageHandler } from "../../server/api/strangers.ts";
import type { Member } from "../../server/member/member.ts";

const JOURNAL_PATH = "/walnut/autopilot";

/** Matches a hidden URL in a command that a sentence quotes. The group is the rest of the command. */
const HIDDEN_URL_IN_QUOTED_COMMAND =
  /(?<=`walnut (?:snapshot restore|archive hand-over) )\w+:\/\/…([^`]*`)/g;
/** Matches a hidden URL in a text that is only a command. The group is the rest of the command. */
const HIDDEN_URL_IN_BARE_COMMAND = /(?<=^walnut archive hand-over )\w+:\/\/…(.*)/;
const URL_PLACEHOLDER_NOTE = "URL is the member's --backup-url";

interface JournalPageOptions {
  /** The member's name. */
  readonly name: string;
  readonly settings: AutopilotSettings;
  /** Whether the common name of a client's certificate is its user name. */
  readonly clientCertAuth: boolean;
  readonly backupUrl: string | undefined;
}

/** What a client may see. The header of this file describes the levels. */
interface Permissions {
  readonly isUser: boolean;
  readonly isRoot: boolean;
}

export class JournalPage {
  readonly #options: JournalPageOptions;
  readonly #journal: Journal;
  /** The newest member that has read its data. It shows whether authentication is enabled. */
  #bootedMember: Member | undefined;

  constructor(options: JournalPageOptions, journal: Journal) {
    this.#options = options;
    this.#journal = journal;
  }

  onBooted(member: Member): void {
    this.#bootedMember = member;
  }

  /**
   * Returns the page by its path.
   *
   * @param member the member that serves the page, or undefined if the stand-in serves it
   */
  endpoints(member: Member | undefined): ReadonlyMap<string, PageHandler> {
    const handler = onlyGet(async (request, isStranger: boolean) => {
      const permissions =
        member === undefined
          ? this.#permissionsWithoutMember(request.security, isStranger)
          : await permissionsFromMember(member, request, isStranger);

      const content = this.#content(member !== undefined, permissions.isUser);
      const body = JSON.stringify(content, (_name, value: unknown) => {
        if (permissions.isRoot || typeof value !== "string") return value;
        return this.#hideBackupDetails(value);
      });
      return { status: 200, headers: { "content-type": "application/json" }, body };
    });
    return new Map([[JOURNAL_PATH, handler]]);
  }

  /**
   * Says why no member serves, in the detail that this client may see. If autopilot waits for
   * several things, a wait that needs a person comes first.
   */
  reason(security: ClientSecurity | undefined, isStranger: boolean): string {
    const { waits } = this.#journal.content();
    const wait = waits.find(({ needsPerson }) => needsPerson) ?? waits[0];
    if (wait === undefined) return "the member is starting or stopping";

    const permissions = this.#permissionsWithoutMember(security, isStranger);
    const reason = permissions.isUser ? wait.reason : "its log has the reason";
    const shownReason = permissions.isRoot ? reason : this.#hideBackupDetails(reason);
    return `the member waits (${wait.name}): ${shownReason}`;
  }

  /** Removes from a text what only root may see. */
  #hideBackupDetails(text: string): string {
    const { waits } = this.#journal.content();
    let shown = text;

    // 1. Replace the errors of the backup storage.
    for (const { storeError } of waits) {
      if (storeError) shown = shown.replaceAll(storeError, "the member's log has the error");
    }

    // 2. Cut each backup URL down to its scheme, also the URLs that other members have reported.
    //    The longest URL goes first, because it may begin with a shorter URL.
    const { backupUrl } = this.#options;
    const ownUrls = backupUrl === undefined ? [] : [backupUrl];
    const urls = [...ownUrls, ...waits.flatMap((wait) => wait.backupUrls ?? [])];
    for (const url of urls.toSorted((first, second) => second.length - first.length)) {
      const hiddenUrl = `${url.split(":")[0]}://…`;
      shown = shown.replaceAll(shellWord(url), hiddenUrl).replaceAll(url, hiddenUrl);
    }

    // 3. In a command, put a placeholder for the cut URL, and say how to fill it in.
    return shown
      .replaceAll(HIDDEN_URL_IN_QUOTED_COMMAND, `URL$1 (${URL_PLACEHOLDER_NOTE})`)
      .replace(HIDDEN_URL_IN_BARE_COMMAND, `URL$1 # ${URL_PLACEHOLDER_NOTE}`);
  }

  /** Returns the fields of the page. A hidden field is undefined, so the JSON leaves it out. */
  #content(isServing: boolean, showsDetails: boolean): object {
    const { name, settings } = this.#options;
    const { actions, waits } = this.#journal.content();
    const rowFields = (row: JournalRow): object => ({
      ...row,
      at: new Date(row.at).toISOString(),
      reason: showsDetails ? row.reason : undefined,
    });
    const hiddenWaitFields = showsDetails
      ? {}
      : { situation: undefined, brief: undefined, unreached: undefined };

    return {
      name: showsDetails ? name : undefined,
      parts: settings.parts,
      isServing,
      actions: actions.map(rowFields),
      waits: waits.map((wait) => ({
        ...rowFields(wait),
        // These two fields only tell `#hideBackupDetails` what to hide.
        backupUrls: undefined,
        storeError: undefined,
        ...hiddenWaitFields,
        choices: wait.choices?.map(({ kind, command, effect, when, loses, losesNothing }) =>
          showsDetails ? { kind, command, effect, when, loses, losesNothing } : { kind },
        ),
      })),
    };
  }

  /** Judges a client by its certificate, because no token can be checked without a member. */
  #permissionsWithoutMember(
    security: ClientSecurity | undefined,
    isStranger: boolean,
  ): Permissions {
    const certificateUser = this.#options.clientCertAuth ? security?.commonName : undefined;
    return {
      isUser: !isStranger && (certificateUser !== undefined || !this.#mayUseAuthentication()),
      // Until the log is applied, neither the roles nor the state of authentication are certain. So
      // only the name "root" counts.
      isRoot: certificateUser === "root",
    };
  }

  /**
   * Whether authentication may be enabled in the cluster. A member without data cannot know that.
   * So it is assumed if this member has what it needs to join such a cluster.
   */
  #mayUseAuthentication(): boolean {
    const { checksPeerCertificates, rootPasswordFile } = this.#options.settings;
    const canJoinWithAuthentication = checksPeerCertificates || rootPasswordFile !== undefined;
    return canJoinWithAuthentication || this.#bootedMember?.steering.isAuthEnabled === true;
  }
}

async function permissionsFromMember(
  { access }: Member,
  request: HttpRequest,
  isStranger: boolean,
): Promise<Permissions> {
  return {
    isUser: await isUser(access, request, isStranger),
    isRoot: (await rejectionUnlessRoot(access, request, isStranger)) === undefined,
  };
}
