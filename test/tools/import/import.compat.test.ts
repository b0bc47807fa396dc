/** `walnut import`, `diff` of values and the printed `undo` use only etcd's ordinary API. */
import { describeDeployments } from "./import-deployments.ts";
import { describeRaces } from "./import-races.ts";
import { describeImport } from "./import-scenarios.ts";
import { etcd, skipReason } from "../../support/binaries.ts";

describeImport("etcd", () => etcd("newest"), skipReason());
describeDeployments("etcd", () => etcd("newest"), skipReason());
describeRaces("etcd", () => etcd("newest"), skipReason());
