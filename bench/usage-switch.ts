/** Loaded into a server's process by `usage.ts`. While the file `WALNUT_NO_ACCOUNTING` exists, the calls of new connections have no accounts. */
import { existsSync } from "node:fs";
import { ClientUsage } from "../src/server/api/index.js";

const path = process.env["WALNUT_NO_ACCOUNTING"]!;
// oxlint-disable-next-line typescript/unbound-method -- it is called with its object
const { connectionMeters } = ClientUsage.prototype;

Object.assign(ClientUsage.prototype, {
  connectionMeters(this: ClientUsage) {
    return existsSync(path) ? undefined : connectionMeters.call(this);
  },
});
