/**
 * The manual's revocation in Kubernetes, with a real API server. The test stands in for the
 * kubelets: it runs the pods' commands, and updates their volumes.
 */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { ClusterReport } from "../../../src/tools/doctor/cluster/judge-cluster.ts";
import { SecureSite } from "../../support/secure-site.ts";
import { type Manifest, PROGRAMS, render } from "./helm.ts";
import { Members, type Secrets } from "./members.ts";
import { CHART_REFERENCE, manual, Section } from "./pods/manual.ts";

const SECRET = "walnut-authorities";

/** @param kubeconfig of an API server that has the release `walnut` with mutual TLS */
export async function revokeAsInManual(t: TestContext, kubeconfig: string): Promise<void> {
  const site = new SecureSite(t);
  site.env = {
    PATH: `${PROGRAMS}:${process.env["PATH"]}`,
    KUBECONFIG: kubeconfig,
    HOME: site.folder,
  };
  const secrets = async (): Promise<Secrets> => {
    const { data } = JSON.parse(
      await site.must(`kubectl get secret ${SECRET} -o json`),
    ) as Manifest;
    return {
      [SECRET]: Object.fromEntries(Object.entries(data).map(([name, text]) => [name, atob(text)])),
    };
  };
  const manifests = await render({ tls: { authoritiesSecretName: SECRET } });
  const members = await Members.start(t, manifests, await secrets());
  const urlOf = (ordinal: number): string => `https://${members.address(ordinal, "client")}`;
  const inPod = async (line: string): Promise<string> => {
    const flags = [`--endpoints=${urlOf(0)}`, "--dial-timeout=30s", "--command-timeout=30s"];
    const { stdout, stderr } = await members.exec(0, ...line.split(" "), ...flags);
    return stdout || assert.fail(stderr);
  };
  for (const folder of [".", "renewed"]) {
    await site.must(
      `kubectl apply -f - <<'END'\n${await inPod("certificate shop --readwrite /shop/ --secret shop-etcd")}\nEND`,
    );
    await site.must(`mkdir -p ${folder}; for file in ca.crt tls.crt tls.key; do
      kubectl get secret shop-etcd -o go-template="{{index .data \\"$file\\" | base64decode}}" >${folder}/$file; done`);
  }
  const connect = (folder: string, ordinal: number): string =>
    `cd ${folder}; curl -sSf --noproxy '*' --cacert ca.crt --cert tls.crt --key tls.key ${urlOf(ordinal)}/version`;

  await site.must(
    manual("Replace the authorities", CHART_REFERENCE) +
      new Section("Revoke a certificate", CHART_REFERENCE).inline("step revoke"),
  );
  // The list is binary, and must survive the download for a later revocation.
  await site.must(
    `mv authorities first\n${manual("Replace the authorities", CHART_REFERENCE)}cmp {first,authorities}/*.crl`,
  );
  const updated = await secrets();
  const order = [1, 0, 2]; // at first, the pod in which doctor runs lacks the list
  for (const [at, ordinal] of order.entries()) {
    await site.must(connect(".", ordinal));
    members.writeVolumes(ordinal, manifests, updated);
    await site.fails(connect(".", ordinal), /^curl: \(/);
    await site.must(connect("renewed", ordinal));
    const { findings } = JSON.parse(
      await inPod("doctor --json --skip hashes,disks"),
    ) as ClusterReport;
    const summaries = findings
      .filter(({ code }) => code === "revocations-missing")
      .map(({ summary }) => summary);
    const named = summaries.join().match(/(?<=walnut-)\d/g) ?? [];
    assert.deepEqual(
      new Set(named.map(Number)),
      new Set(order.slice(at + 1)),
      JSON.stringify(findings),
    );
  }
}
