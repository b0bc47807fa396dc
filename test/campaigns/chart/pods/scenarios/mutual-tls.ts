/** Runs the commands of the manual's section on mutual TLS, on a release that begins without TLS. */
import assert from "node:assert/strict";
import { until } from "../../../../../src/base/test-support/until.ts";
import { PutRequest } from "../../../../../src/client/exports.ts";
import { issueForShop } from "../certificates.ts";
import { CHART_REFERENCE, manual, Section } from "../manual.ts";
import { ROOT } from "../secured-values.ts";
import { DOMAIN, NEXT_TAG, REPOSITORY, ROLLOUT, UNINSTALL, type Site } from "../site.ts";
import { PATIENCE, Workload, type Access } from "../workload.ts";

const INSTALL = `helm install walnut packaging/chart/walnut --set image.repository=${REPOSITORY},auth.rootPasswordSecretName=password`;

export async function mutualTls(site: Site): Promise<void> {
  await site.shell(
    `kubectl create secret generic password --from-literal=password=${ROOT.password}`,
  );
  const load = new Workload(site, "walnut", { user: ROOT });
  const founders = await load.step("install without TLS", 3, () =>
    site.shell(`${INSTALL},insecure=true\n${ROLLOUT}`),
  );

  const secured = await load.step("turn mutual TLS on", 3, async () => {
    await site.shell(manual("Turn it on for a running release", CHART_REFERENCE));
    await renew(site, load);
  });
  assert.deepEqual(secured, founders);
  const members = await site.shell("kubectl exec walnut-0 -- walnut member list");
  assert.equal(members.match(/https:\S+:2380/g)?.length, 3, members);
  const first = await issueForShop(site);
  await put(load, { tls: first }, "/shop/a");
  await assert.rejects(put(load, { tls: first }, "/other/a"), /permission denied/);
  await assert.rejects(put(load, { tls: { ca: first.ca }, user: ROOT }, "/shop/a"), {
    reason: /requires a client certificate/,
  });

  await load.step("replace the authorities", 3, async () => {
    const step = (args: string): Promise<string> =>
      site.shell(`${manual("Replace the authorities", CHART_REFERENCE)}step ${args}`);
    await step("add");
    await untilDoctorSays(site, /is safe to switch to the new peer/);
    await renew(site, load);
    await untilDoctorSays(site, /is safe to switch to the new client/);
    await step("switch --force");
    await untilDoctorSays(
      site,
      /is safe to remove the old peer[^]*is safe to remove the old client/,
    );
    await step("remove --force");
    await untilDoctorSays(site, /members issue their own certificates/);
  });

  await load.step(
    "upgrade, and roll back to the revision that generated the first authorities",
    3,
    () =>
      site.shell(
        `helm upgrade walnut packaging/chart/walnut --reuse-values --set image.tag=${NEXT_TAG}\n${ROLLOUT}\nhelm rollback walnut 2\n${ROLLOUT}`,
      ),
  );
  const second = await issueForShop(site);
  await assert.rejects(put(load, { tls: { ...first, ca: second.ca } }, "/shop/a"), {
    name: "UnreachableError",
  });

  const repaired = await load.step("delete one volume", 3, () =>
    site.shell(
      `kubectl delete pvc data-walnut-1 --wait=false\nkubectl delete pod walnut-1\n${ROLLOUT}`,
    ),
  );
  assert.notEqual(repaired["walnut-1"], founders["walnut-1"]);

  await load.step("uninstall, and install again", 3, () =>
    site.shell(`${UNINSTALL}\n${INSTALL}\n${ROLLOUT}`),
  );
  await put(load, { tls: second }, "/shop/a");

  await load.step("install with authorities from walnut init", 3, async () => {
    await site.shell(`${UNINSTALL}\nkubectl delete secret walnut-authorities\nrm -r authorities`);
    await site.shell(
      `${manual("Your own Secrets, and Argo CD", CHART_REFERENCE)}${INSTALL},tls.authoritiesSecretName=walnut-authorities\n${ROLLOUT}`,
    );
    await renew(site, load);
  });
}

/**
 * Gives the load a new certificate. It still logs in as root, because only root may ask for the
 * members' hashes.
 */
async function renew(site: Site, load: Workload): Promise<void> {
  load.reconnect({ tls: await issueForShop(site), user: ROOT });
}

async function untilDoctorSays(site: Site, expected: RegExp): Promise<void> {
  const doctor = new Section("Replace the authorities", CHART_REFERENCE).inline("walnut doctor");
  let report = "";
  const says = async (): Promise<boolean> => {
    report = await site.shell(`${doctor} 2>&1 || true`); // a finding sets the exit code
    return expected.test(report);
  };
  await until(says, () => `doctor says ${expected}; last seen: ${report}`, {
    ...PATIENCE,
    everyMs: 3_000,
  });
}

async function put(load: Workload, access: Access, key: string): Promise<void> {
  const client = load.connect(`walnut.${DOMAIN}`, access);
  try {
    await client.put(PutRequest.create({ key: Buffer.from(key) }));
  } finally {
    client.close();
  }
}
