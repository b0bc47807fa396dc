/** All that `check switch` reads before it judges anything. */
import type { Unknown } from "../../../readers/cluster/facts.ts";
import type { SwitchedMember } from "../member-checks.ts";
import type { Conditions } from "./conditions.ts";
import type { EtcdProcess } from "./etcd-process.ts";
import type { AcceptedSettings } from "./read-settings.ts";
import type { Service } from "./service.ts";

/** The facts that can be read only if Walnut accepts etcd's settings. */
export interface MemberReading extends SwitchedMember {
  readonly settings: AcceptedSettings;
}

export interface SwitchFacts {
  readonly etcd: EtcdProcess;
  readonly service: Service;
  /** The words of the command that starts Walnut, without flags. */
  readonly program: readonly string[];
  readonly conditions: Conditions;
  /** If Walnut rejects the settings, this is unknown, and has the error of the start. */
  readonly member: MemberReading | Unknown;
}
