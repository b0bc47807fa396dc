/** `walnut import`, `diff` of values and the printed `undo` use only etcd's ordinary API. */
import { describeImport } from "../cli/import-scenarios.js";
import { etcd, skipReason } from "../support/binaries.js";

describeImport("etcd", () => etcd("newest"), skipReason());
