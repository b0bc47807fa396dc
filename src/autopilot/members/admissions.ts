/**
 * Checks that a new member is authorized, before autopilot adds it to the cluster. A new member
 * receives all keys, so it must identify itself if authentication is enabled. A trusted peer
 * certificate is enough. Where members do not check certificates, it must send the password of root
 * with the requests that it sends to the members (`Question` in `../report.ts`).
 */
import { CodedError } from "../../base/errors.ts";
import type { Member } from "../../server/member/member.ts";
import type { Question } from "../report.ts";

/**
 * The number of results that are kept, which is more than a list has members. The oldest results
 * are dropped, and those passwords are checked again.
 */
const RESULTS_KEPT = 64;

/** Remembers which new members have presented the right password. */
export class Admissions {
  readonly #member: Member;
  readonly #checksPeerCertificates: boolean;
  /** The last checked password of each new member, by its `Report.process`. */
  readonly #results = new Map<bigint, { readonly password: string; readonly isRight: boolean }>();
  #isChecking = false;

  constructor(member: Member, checksPeerCertificates: boolean) {
    this.#member = member;
    this.#checksPeerCertificates = checksPeerCertificates;
  }

  /** Whether a new member must present the password of root. */
  get needsRoot(): boolean {
    return !this.#checksPeerCertificates && this.#member.steering.isAuthEnabled;
  }

  /** Whether the new member with this `Report.process` may be added to the cluster. */
  isAllowed(process: bigint): boolean {
    return !this.needsRoot || this.#results.get(process)?.isRight === true;
  }

  /** Whether the password in this question was checked, and rejected. */
  isPasswordWrong({ id, root }: Question): boolean {
    const result = this.#results.get(id);
    return result?.isRight === false && result.password === root?.password;
  }

  /**
   * Begins to check the question's password in the background, unless its result is known. Only one
   * check runs at a time, because each takes a thread and an entry of the log. A question that
   * arrives during a check is ignored. That does no harm, since the new member asks again.
   */
  onQuestion({ id, root }: Question): void {
    if (root?.clusterId !== this.#member.clusterId || this.isAllowed(id) || this.#isChecking) {
      return;
    }
    if (this.#results.get(id)?.password === root.password) return;
    this.#isChecking = true;
    void this.#check(id, root.password).finally(() => {
      this.#isChecking = false;
    });
  }

  async #check(process: bigint, password: string): Promise<void> {
    let isRight = true;
    try {
      await this.#member.auth.authenticate({ name: "root", password });
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      // Other errors, such as a missing leader or a timeout, say nothing about the password.
      if (!String(error.code).startsWith("AUTH_")) return;
      isRight = false;
    }
    this.#results.set(process, { password, isRight });
    const [oldest] = this.#results.keys();
    if (this.#results.size > RESULTS_KEPT) this.#results.delete(oldest!);
  }
}
