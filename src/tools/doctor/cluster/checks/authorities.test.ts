import assert from "node:assert/strict";
import { test } from "node:test";
import type { UsedCertificate } from "../../../../base/certificates.ts";
import { ClusterView } from "../cluster-view.ts";
import { sampleFacts } from "../test-support/sample-facts.ts";
import { whyStepIsUnsafe } from "./authorities.ts";
import { revocationProblems } from "./revocations.ts";

const SUMMARY = {
  subject: "O=web",
  issuer: "",
  notBefore: "2030",
  notAfter: "2040",
  canSign: false,
};
const COMMAND = { subject: "O=walnut command,CN=root" };

/** A certificate whose first and last connections began in these hours. */
function used(
  authorityId: string,
  first: number,
  last: number,
  more: Partial<UsedCertificate> = {},
): UsedCertificate {
  const [firstConnectedAt, connectedAt] = [`2030-05-31T0${first}`, `2030-05-31T0${last}`];
  return {
    ...SUMMARY,
    authorityId,
    address: "10.0.0.9",
    firstConnectedAt,
    connectedAt,
    connections: 0,
    ...more,
  };
}

/** @param inUse on each member */
function isSafe(step: "switch" | "remove", ...inUse: UsedCertificate[][]): boolean {
  const authorities = ["old", "new"].map((id) => ({
    ...SUMMARY,
    id,
    isSigner: (id === "new") === (step === "remove"),
  }));
  const port = { openUrls: [], authorities, inUse: [] };
  const members = inUse.map((each) => ({
    security: {
      isAuthEnabled: true,
      plainClientUrls: [],
      peer: port,
      client: { ...port, inUse: each },
    },
  }));
  return whyStepIsUnsafe(sampleFacts(members), "client", authorities) === undefined;
}

test("a renewed certificate ends the old one, unless another client has used that since", () => {
  assert.equal(isSafe("switch", [used("old", 1, 2)], [used("new", 3, 5)]), true);
  assert.equal(isSafe("switch", [used("old", 1, 4)], [used("new", 3, 5)]), false);
  assert.equal(
    isSafe("switch", [used("old", 1, 4), used("new", 5, 5)], [used("new", 3, 3)]),
    false,
  );
});

test("a command holds up only the removal, and only while it runs", () => {
  assert.equal(isSafe("switch", [used("old", 1, 1, { ...COMMAND, connections: 1 })]), true);
  assert.equal(isSafe("remove", [used("old", 1, 1, { ...COMMAND, connections: 1 })]), false);
  assert.equal(isSafe("remove", [used("old", 1, 1, COMMAND)]), true);
});

test("members with an older revocation list are named", () => {
  const port = { openUrls: [], authorities: [], inUse: [] };
  const members = [{ revoked: ["01"] }, { revoked: [] }].map((list) => ({
    security: {
      isAuthEnabled: true,
      plainClientUrls: [],
      peer: port,
      client: { ...port, ...list },
    },
  }));
  const findings = JSON.stringify(
    revocationProblems(new ClusterView(sampleFacts(members), { flags: {}, variables: [] })),
  );
  assert.match(findings, /Copy the newest revoked-clients.crl into the cluster directory of m2\./);
});
