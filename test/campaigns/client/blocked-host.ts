/**
 * Blocks the event loop of the leader's process in the example cluster, again and again. Fails
 * after an election or a lost lease.
 *
 *     npm run campaign -- blocked-host [--blocks 10] [--seconds 5] [--no-worker]
 */
import { parseArgs } from "node:util";
import { blockLeaders } from "../../embedding/blocked-host.ts";

const { values } = parseArgs({
  options: {
    blocks: { type: "string", default: "10" },
    seconds: { type: "string", default: "5" },
    "no-worker": { type: "boolean", default: false },
  },
});
const blocks = {
  count: Number(values.blocks),
  ms: 1000 * Number(values.seconds),
  worker: !values["no-worker"],
};
if (!(blocks.count >= 1 && blocks.ms > 0)) {
  throw new RangeError("--blocks and --seconds must be positive numbers");
}
const damage = await blockLeaders(
  blocks,
  (done, { elections, leasesExpired, leasesReportedLost }) => {
    console.log(
      `after block ${done} of ${blocks.count}: ${elections} elections; of 3 leases ${leasesExpired} expired, ${leasesReportedLost} reported as lost`,
    );
  },
);
if (Object.values(damage).some((count) => count > 0)) process.exitCode = 1;
