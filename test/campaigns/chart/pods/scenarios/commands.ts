/**
 * Runs those commands of docs/operate/kubernetes.md that apply to every release, with each kind of
 * protection.
 */
import assert from "node:assert/strict";
import { until } from "../../../../../src/base/test-support/until.ts";
import { issueForShop } from "../certificates.ts";
import { CHART_REFERENCE, manual, Section } from "../manual.ts";
import { issueCertificates, OWN_TLS } from "../secured-values.ts";
import { REMOVE_RELEASE, REPOSITORY, ROLLOUT, type Site } from "../site.ts";
import { withNewId, Workload, type Access } from "../workload.ts";

const NEW_PASSWORD = "open-barley";
const EXIT_CRITICAL = 4;

type DoctorReport = Readonly<Record<"members" | "autopilot", readonly unknown[]>>;

export type Protection = "open" | "password" | "tls" | "mutual-tls";

export async function commands(site: Site, protection: Protection): Promise<void> {
  let access = await install(site, protection);
  const load = new Workload(site, "walnut", access);
  const withUser = (command: string): string =>
    protection === "password" ? `${command.trim()} --user=root:${access.user!.password}` : command;
  const founders = await load.step("list the members", 3, async () => {
    for (const command of [
      new Section("Commands in a pod").blocks[0]!,
      new Section("Grow and shrink").inline("member list"),
    ]) {
      assert.equal((await site.shell(withUser(command))).match(/, started, /g)?.length, 3);
    }
  });

  if (access.user !== undefined) {
    await load.step("change the password", 3, async () => {
      const command = new Section("Authentication", CHART_REFERENCE).inline("user passwd");
      await site.shell(
        withUser(
          `echo ${NEW_PASSWORD} | kubectl exec -i walnut-0 -- ${command} --interactive=false`,
        ),
        `kubectl patch secret walnut-root --patch '{"stringData": {"password": "${NEW_PASSWORD}"}}'`,
      );
      access = { ...access, user: await rootOf(site) };
      load.reconnect(access);
    });
  }

  const repaired = await load.step("delete one volume", 3, () =>
    site.shell(manual("Lost volumes"), ROLLOUT),
  );
  assert.deepEqual(withNewId(founders, repaired), ["walnut-0"]);

  const continued = await load.step("lose the quorum, and continue", 3, async () => {
    await loseQuorum(site);
    // A login needs a quorum, so with only a password, doctor cannot read the list and knows only
    // the survivor.
    await checkDoctor(
      site,
      withUser(doctorCommand(load, protection)),
      protection === "password" ? 1 : 3,
    );
    await continueCluster(site);
  });
  assert.deepEqual(withNewId(repaired, continued), ["walnut-1", "walnut-2"]);

  await load.step("start a new release from a snapshot", 3, async () => {
    load.pause(); // the snapshot could not have later writes
    await site.shell(withUser(new Section("Commands in a pod").blocks[1]!));
    await site.shell("helm get values walnut --output json >values.json", REMOVE_RELEASE);
    load.reconnect(access);
    const [restore] = new Section("Start from a snapshot or a backup").blocks;
    await site.shell(restore!.replace(/^helm install .*/m, "$& --values values.json"));
  });
}

async function install(site: Site, protection: Protection): Promise<Access> {
  switch (protection) {
    case "open":
      await site.shell(manual("An insecure release"), ROLLOUT);
      return {};
    case "password":
      await site.shell(
        'kubectl create secret generic walnut-root --from-literal=password="$(openssl rand -hex 16)"',
        `${manual("An insecure release").trim()} --set auth.rootPasswordSecretName=walnut-root`,
        ROLLOUT,
      );
      return { user: await rootOf(site) };
    case "mutual-tls":
      await site.shell(manual("Install"));
      return { user: await rootOf(site), tls: await issueForShop(site) };
    case "tls": {
      const { client } = await issueCertificates(site, true);
      const tls = { ...OWN_TLS, client: { ...OWN_TLS.client, clientCertAuth: true } };
      site.write("values.json", { insecure: true, image: { repository: REPOSITORY }, tls });
      await site.shell("helm install walnut packaging/chart/walnut --values values.json", ROLLOUT);
      return { tls: client.issueForClient() };
    }
  }
}

async function rootOf(site: Site): Promise<{ name: string; password: string }> {
  return { name: "root", password: String(await site.secret("walnut-root", "password")) };
}

/**
 * Deletes two volumes, one after the other, while no new pod can start. The last writes then needed
 * the survivor, so it has them all. If both went at once, it could rightly lack some.
 */
async function loseQuorum(site: Site): Promise<void> {
  await site.shell(
    "kubectl cordon node",
    "kubectl delete pvc data-walnut-1 data-walnut-2 --wait=false",
    "kubectl delete pod walnut-2",
    "kubectl delete pod walnut-1",
    "kubectl uncordon node",
    "until kubectl logs walnut-0 | grep 'autopilot continue'; do sleep 1; done",
  );
}

/** Names all members. The certificates are valid only for their full names. */
function doctorCommand(load: Workload, protection: Protection): string {
  const endpoints = [0, 1, 2].map((ordinal) =>
    protection.endsWith("tls")
      ? `https://${load.hostOf(ordinal)}:2379`
      : `walnut-${ordinal}.walnut-headless:2379`,
  );
  const folder = "/etc/walnut/client-tls";
  const files =
    protection === "tls"
      ? ` --cacert=${folder}/ca.crt --cert=${folder}/tls.crt --key=${folder}/tls.key`
      : "";
  return `kubectl exec walnut-0 -- walnut doctor --json --endpoints=${endpoints.join()}${files}`;
}

/**
 * When all three processes have answered, `doctor` must count each of them once, and name the way
 * out.
 */
async function checkDoctor(site: Site, command: string, knownMembers: number): Promise<void> {
  let text = "";
  const ask = async (): Promise<DoctorReport | false> => {
    text = await site.shell(`${command} || [ $? = ${EXIT_CRITICAL} ]`);
    const report = JSON.parse(text) as DoctorReport;
    return report.autopilot.length >= 3 && text.includes("autopilot continue") && report;
  };
  const { members, autopilot } = await until(ask, () => `doctor's advice; last seen: ${text}`, {
    everyMs: 2_000,
  });
  assert.deepEqual([members.length, autopilot.length], [knownMembers, 3], text);
}

/**
 * Without a terminal, the command changes nothing. `script` gives it one, in which the operator
 * confirms.
 */
async function continueCluster(site: Site): Promise<void> {
  const command = manual("A lost quorum").trim();
  await assert.rejects(site.shell(command), /Nothing was changed/);
  const confirm = "{ until grep -qs 'Go ahead?' terminal; do sleep 0.2; done; echo y; }";
  await site.shell(
    `${confirm} | script --quiet --return --flush --command '${command}' terminal`,
    ROLLOUT,
  );
}
