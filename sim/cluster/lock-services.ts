/**
 * The real Lock and Election services of a simulated member. Their requests enter the history, so
 * that all its checks cover them too.
 */
import { describeError } from "../../src/base/errors.ts";
import { Elections } from "../../src/server/concurrency/elections.ts";
import { Locks } from "../../src/server/concurrency/locks.ts";
import type { MemberCalls } from "../../src/server/concurrency/requests.ts";
import type { Member } from "../../src/server/member/member.ts";
import type { HistoryRecorder, Request, Response } from "../check/history.ts";
import { fromRequest, fromResponse } from "../check/messages.ts";
import type { MemberProcess } from "./machine.ts";
import { refusalReason } from "./translate.ts";

export class LockServices {
  readonly member: Member;
  readonly process: MemberProcess;
  readonly locks: Locks;
  readonly elections: Elections;
  readonly #recorder: HistoryRecorder;

  constructor(member: Member, process: MemberProcess, recorder: HistoryRecorder) {
    this.member = member;
    this.process = process;
    this.#recorder = recorder;
    this.locks = new Locks(this.#requests());
    this.elections = new Elections(this.#requests());
  }

  #requests(): MemberCalls {
    const { reads, writes, leases, watches, requests } = this.member;
    return {
      reads: {
        range: (range, context) =>
          this.#record(fromRequest.range(range), reads.range(range, context), (answer) =>
            fromResponse.range(answer),
          ),
      },
      writes: {
        txn: (txn, context) =>
          this.#record(fromRequest.txn(txn), writes.txn(txn, context), (answer) =>
            fromResponse.txn(answer),
          ),
        deleteRange: (range, context) =>
          this.#record(fromRequest.delete(range), writes.deleteRange(range, context), (answer) =>
            fromResponse.delete(answer),
          ),
      },
      leases,
      watches,
      requests,
    };
  }

  async #record<Answer>(
    request: Request,
    sent: Promise<Answer>,
    convert: (answer: Answer) => Response,
  ): Promise<Answer> {
    const { process } = this;
    const call = this.#recorder.call(
      { client: "locks", member: process.machine.memberName, run: process.number },
      request,
    );
    try {
      const answer = await sent;
      if (!process.gone) call.answered(convert(answer));
      return answer;
    } catch (error) {
      const reason = refusalReason(error);
      if (reason === undefined) call.unknown(describeError(error));
      else call.refused(reason, describeError(error));
      throw error;
    }
  }
}
