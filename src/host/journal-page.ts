/**
 * Autopilot's journal for clients: `GET /walnut/autopilot`, and the reason why a member does not
 * serve.
 *
 * Invariant: names of members, URLs and paths go only to a client that may read the member list.
 * Anybody else gets the fixed words that `/metrics` has, too, and the times. The backup's URL and
 * the errors of its store go only to root.
 */
import { shellWord } from "../base/display/shell-word.ts";
import type { ClientSecurity } from "../net/grpc/handler.ts";
import { onlyGet } from "../server/api/http.ts";
import { isUser, rejectionUnlessRoot } from "../server/api/root-only.ts";
import type { PageHandler } from "../server/api/strangers.ts";
import type { Journal, JournalRow } from "../autopilot/journal.ts";
import type { AutopilotSettings } from "../autopilot/settings.ts";
import type { Member } from "../server/member/member.ts";

const JOURNAL_PATH = "/walnut/autopilot";

export interface JournalPageOptions {
  readonly name: string;
  readonly settings: AutopilotSettings;
  /** Whether the common name of a client's certificate is a user. */
  readonly clientCertAuth: boolean;
  readonly backupUrl: string | undefined;
}

export class JournalPage {
  readonly #options: JournalPageOptions;
  readonly #journal: Journal;
  /** The newest member that has read its data. */
  #booted: Member | undefined;

  constructor(options: JournalPageOptions, journal: Journal) {
    this.#options = options;
    this.#journal = journal;
  }

  onBooted(member: Member): void {
    this.#booted = member;
  }

  /** @param member undefined while none serves */
  endpoints(member: Member | undefined): ReadonlyMap<string, PageHandler> {
    return new Map([
      [
        JOURNAL_PATH,
        onlyGet(async (request, isStranger: boolean) => {
          const mayRead =
            member === undefined
              ? this.#mayReadNow(request.security, isStranger)
              : await isUser(member.access, request, isStranger);
          const isRoot =
            member === undefined
              ? this.#isRootNow(request.security)
              : (await rejectionUnlessRoot(member.access, request, isStranger)) === undefined;
          const body = JSON.stringify(
            this.#content(member !== undefined, mayRead),
            (_, value: unknown) =>
              isRoot || typeof value !== "string" ? value : this.#withoutStore(value),
          );
          return { status: 200, headers: { "content-type": "application/json" }, body };
        }),
      ],
    ]);
  }

  /** Why no member serves. */
  reason(security: ClientSecurity | undefined, isStranger: boolean): string {
    const { waits } = this.#journal.content();
    const wait = waits.find(({ needsPerson }) => needsPerson) ?? waits[0];
    if (wait === undefined) return "the member is starting or stopping";
    const reason = this.#mayReadNow(security, isStranger) ? wait.reason : "its log has the reason";
    return `the member waits (${wait.name}): ${this.#isRootNow(security) ? reason : this.#withoutStore(reason)}`;
  }

  /**
   * Drops the store's errors, and all but the scheme of each backup's URL. A command gets a
   * placeholder for the URL.
   */
  #withoutStore(text: string): string {
    const { waits } = this.#journal.content();
    const urls = [this.#options.backupUrl ?? [], ...waits.map((wait) => wait.backupUrls ?? [])];
    let shown = text;
    for (const { storeError } of waits) {
      if (storeError) shown = shown.replaceAll(storeError, "the member's log has the error");
    }
    // The longest goes first, as it may begin with another.
    for (const url of urls.flat().sort((a, b) => b.length - a.length)) {
      for (const form of [shellWord(url), url]) {
        shown = shown.replaceAll(form, `${url.split(":")[0]}://…`);
      }
    }
    const note = "URL is the member's --backup-url";
    return shown
      .replaceAll(
        /(?<=`walnut (?:snapshot restore|archive hand-over) )\w+:\/\/…([^`]*`)/g,
        `URL$1 (${note})`,
      )
      .replace(/(?<=^walnut archive hand-over )\w+:\/\/…(.*)/, `URL$1 # ${note}`);
  }

  #content(isServing: boolean, mayRead: boolean): object {
    const { name, settings } = this.#options;
    const { actions, waits } = this.#journal.content();
    const shown = (row: JournalRow): object => ({
      ...row,
      at: new Date(row.at).toISOString(),
      reason: mayRead ? row.reason : undefined,
    });
    return {
      name: mayRead ? name : undefined,
      parts: settings.parts,
      isServing,
      actions: actions.map(shown),
      waits: waits.map((wait) => ({
        ...shown(wait),
        backupUrls: undefined,
        storeError: undefined,
        ...(!mayRead && { situation: undefined, brief: undefined, unreached: undefined }),
        choices: wait.choices?.map(({ kind, command, effect, when, loses, losesNothing }) =>
          mayRead ? { kind, command, effect, when, loses, losesNothing } : { kind },
        ),
      })),
    };
  }

  /**
   * Without a member no token can be checked, and without data it is unknown whether authentication
   * is on. It is taken to be on if this member is set up to join such a cluster.
   */
  #mayReadNow(security: ClientSecurity | undefined, isStranger: boolean): boolean {
    const { settings, clientCertAuth } = this.#options;
    if (isStranger) return false;
    if (clientCertAuth && security?.commonName !== undefined) return true;
    const couldJoin = settings.checksPeerCertificates || settings.rootPasswordFile !== undefined;
    return !couldJoin && this.#booted?.steering.isAuthEnabled !== true;
  }

  /**
   * Until the log is applied, the roles are unknown, and so is whether authentication is on. So
   * only the name counts.
   */
  #isRootNow(security: ClientSecurity | undefined): boolean {
    return this.#options.clientCertAuth && security?.commonName === "root";
  }
}
