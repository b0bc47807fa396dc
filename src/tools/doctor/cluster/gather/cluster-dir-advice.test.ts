import assert from "node:assert/strict";
import test from "node:test";
import { adviceWithFlags } from "../../../../client/unreachable.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { judgeCluster } from "../judge-cluster.ts";
import { sampleFacts } from "../test-support/sample-facts.ts";
import { withClusterDirAdvice } from "./cluster-dir-advice.ts";

test("a host that the certificate lacks needs a restart with a cluster directory, and another certificate without one", () => {
  const answer = {
    unknown: `x509: certificate is valid for a, not b. ${adviceWithFlags("server-name")}`,
    connection: "tls",
  } as const;
  const advice = (folder: ClusterFacts["folder"]): string => {
    const facts = sampleFacts([], {
      strayEndpoints: [{ endpoint: "https://b:2379", answer }],
      folder,
    });
    return judgeCluster(withClusterDirAdvice(facts), { flags: {}, variables: [] }).findings[0]!
      .summary;
  };
  assert.match(advice(undefined), /add this host to that certificate/);
  assert.match(
    advice({ path: "/c", files: [], members: [] }),
    /not b\. A member's certificate .* restart the member/,
  );
});
