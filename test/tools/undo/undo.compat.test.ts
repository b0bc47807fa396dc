/** `walnut undo` uses only etcd's ordinary API, and reads etcd's data directory. */
import { describeUndo } from "./undo-scenarios.ts";
import { etcd, skipReason } from "../../support/binaries.ts";

describeUndo("etcd", () => etcd("newest"), skipReason());
