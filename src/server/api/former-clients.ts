/**
 * Warns the operator about HTTP clients that worked before the switch from etcd to Walnut, and are
 * rejected now. The errors that such clients show do not say why they fail.
 *
 * Two kinds of requests give them away: a request to the v2 API, and a request for the member list
 * without a token while authentication is enabled, as Patroni sends it.
 */
import type { Log } from "../../base/platform/log.ts";
import { SWITCH_WARNINGS, type SwitchWarning } from "../../base/versions/switch-warnings.ts";
import type { HttpHead } from "../../net/http/messages.ts";
import type { ServiceDependencies } from "./request-handling.ts";

type FormerClientsDependencies = Pick<ServiceDependencies, "member" | "metrics"> & {
  readonly log?: Log;
};

const V2_API_PATHS = /^\/v2\/(keys|machines|members)/;

export class FormerClients {
  readonly #dependencies: FormerClientsDependencies;
  /** Each warning is given only once, because any client could otherwise flood the log. */
  readonly #givenWarnings = new Set<SwitchWarning>();

  constructor(dependencies: FormerClientsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Call this for each HTTP request. It only warns, and does not reject the request. */
  observe(request: HttpHead): void {
    const { path } = request;
    if (V2_API_PATHS.test(path)) this.#warnOnce("v2-clients");

    const listsMembersWithoutLogin =
      path.endsWith("/cluster/member/list") &&
      this.#dependencies.member.access.isEnabled &&
      (request.header("authorization") ?? "") === "";
    if (listsMembersWithoutLogin) this.#warnOnce("member-list-needs-login");
  }

  /** Logs a warning, and sets its metric. */
  #warnOnce(code: SwitchWarning): void {
    if (this.#givenWarnings.has(code)) return;
    this.#givenWarnings.add(code);

    const { log, metrics } = this.#dependencies;
    const { message, advice } = SWITCH_WARNINGS[code];
    log?.warn(message, { advice });
    metrics.set("walnut_switch_warning", 1, { code });
  }
}
