/** `walnut auth export`, `import` and `diff` use only etcd's ordinary API. */
import { describeUsersFile } from "./users-scenarios.ts";
import { etcd, skipReason } from "../../support/binaries.ts";

describeUsersFile("etcd", () => etcd("newest"), skipReason());
