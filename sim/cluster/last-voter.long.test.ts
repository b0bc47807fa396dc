/**
 * A cluster of two that shrinks to one: until the last voter knows for good that it is alone, it
 * needs the vote of the other.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { putRequest } from "../../src/server/member/test-support/fixture.ts";
import { ignore, loadedCluster, memberOf, outcomeOf } from "./test-support/loaded-cluster.ts";

for (const role of ["leader", "follower"] as const) {
  for (const witness of ["leaving", "staying"] as const) {
    test(`the last voter serves although it crashes when the ${witness} member has removed the ${role}`, async () => {
      const { cluster, network, leader, followers, pass, until } = await loadedCluster(2);
      const [leaving, staying] =
        role === "leader" ? [leader, followers[0]!] : [followers[0]!, leader];
      const { memberId } = memberOf(leaving);
      await pass(50); // between two puts, which would sync the commit
      leaving.mayBeRemoved = true;
      memberOf(leader).steering.remove(memberId).catch(ignore);
      await until(() => memberOf({ leaving, staying }[witness]).steering.isRemoved(memberId));
      cluster.crash(staying, "kill");
      if (witness === "staying") {
        cluster.giveUp(leaving); // as an operator would, whose `member remove` was answered
        cluster.crash(leaving, "kill");
      }
      network.cut(leaving.name, staying.name);
      await pass(3_000);
      network.mendAll();
      await pass(8_000);
      assert.deepEqual(
        cluster.running.map(({ name }) => name),
        [staying.name],
      );
      assert.ok(cluster.serving.includes(staying));
      const put = outcomeOf(memberOf(staying).writes.put(putRequest("after", "crash")));
      await pass(1_000);
      assert.equal(put.value, "ok");
    });
  }
}
