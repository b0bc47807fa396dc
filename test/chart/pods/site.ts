/** A Kubernetes cluster for the scenarios, and the shell of its operator. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { VERSION, X64 } from "../../../packaging/release.js";
import { stepsOf } from "../../docs/page.js";
import { unpackImage } from "../../release/image-layout.js";
import { Root } from "../../release/root.js";
import { PROJECT, reference, walnut } from "../../support/binaries.js";
import { ControlPlane } from "../../support/control-plane.js";
import { KubeApi } from "../../support/kube-api.js";
import { TestServers } from "../../support/servers.js";
import { run } from "../../support/tools.js";
import { PROGRAMS } from "../helm.js";
import { startNodes } from "../stand-in/nodes.js";
import type { Objects } from "../stand-in/objects.js";
import type { Image } from "../stand-in/sandbox.js";

/** As in the manual. It is only a name: nothing is pulled. */
export const REPOSITORY = "registry.example.com/walnut";
/** Another tag of the same image. */
export const NEXT_TAG = "next";

export interface SiteOptions {
  /** How long DNS answers, ConfigMaps and Secrets may be out of date. */
  readonly lagMs: number;
  readonly logs: string;
}

export class Site {
  readonly objects: Objects;
  /** The operator's working directory, with a link to `packaging` as in a checkout. */
  readonly home: string;
  /** What has happened to containers that should not. */
  readonly troubles: readonly string[];
  readonly #kubeconfig: string;

  private constructor(objects: Objects, home: string, kubeconfig: string, troubles: readonly string[]) {
    this.objects = objects;
    this.home = home;
    this.#kubeconfig = kubeconfig;
    this.troubles = troubles;
  }

  /** Its processes end with the namespaces of `scripts/test-pods.sh`. */
  static async start({ lagMs, logs }: SiteOptions): Promise<Site> {
    const images = makeImages();
    const servers = TestServers.for({ after: () => undefined });
    const { address } = await servers.start(walnut(), await servers.memberConfig());
    const plane = new ControlPlane({
      programs: PROGRAMS,
      folder: join(logs, "control-plane"),
      etcdUrl: `http://${address}`,
      compactionInterval: "5m",
      hasNodes: true,
      apiServerFlags: { "feature-gates": "TranslateStreamCloseWebsocketRequests=false" },
    });
    await plane.start();
    await plane.kubectl(["label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted"]);
    const folder = mkdtempSync(join(tmpdir(), "nodes-"));
    const troubles: string[] = [];
    const onTrouble = (what: string): void => {
      troubles.push(what);
      console.log(`    ${what}`);
    };
    const options = { images, folder, logs, syncMs: lagMs, dnsCacheMs: lagMs, onTrouble };
    const objects = await startNodes(new KubeApi(plane.access), options);
    const home = join(folder, "home");
    mkdirSync(home);
    symlinkSync(join(PROJECT, "packaging"), join(home, "packaging"));
    symlinkSync(join(images.get(`${REPOSITORY}:${VERSION}`)!.folder, "usr/local/bin/walnut"), join(home, "walnut"));
    return new Site(objects, home, join(logs, "control-plane/kubeconfig.json"), troubles);
  }

  /** Shows and runs commands, with `helm`, `kubectl` and `walnut` in the path. @returns the standard output @throws if one fails */
  async shell(commands: string): Promise<string> {
    console.log(commands.trimEnd().replaceAll(/^/gm, "    $ "));
    const env = {
      HOME: this.home,
      KUBECONFIG: this.#kubeconfig,
      PATH: `${PROGRAMS}:${this.home}:${process.env["PATH"]}`,
    };
    const { code, stdout, stderr } = await run("bash", ["-euo", "pipefail", "-c", commands], { cwd: this.home, env });
    assert.equal(code, 0, `${commands}\n${stdout}${stderr}`);
    return stdout;
  }
}

/** The commands in a section of a page. The tests of the manual skip these blocks, since they have no cluster. */
export function commandsOf(section: string, page: string): string {
  const steps = stepsOf(section.replaceAll(/<!-- test: skip: .*-->/g, ""), page);
  return steps.map(({ commands }) => commands).join("");
}

function makeImages(): Map<string, Image> {
  const { root, config } = unpackImage(X64);
  const etcd = new Root();
  etcd.addProgram(reference().command[0]!, "/usr/bin/etcd");
  etcd.addProgram(reference().etcdctl, "/usr/bin/etcdctl");
  return new Map<string, Image>([
    [`${REPOSITORY}:${VERSION}`, { folder: root.folder, config }],
    [`${REPOSITORY}:${NEXT_TAG}`, { folder: root.folder, config }],
    ["localhost/etcd:3.5", { folder: etcd.folder, config: { Env: config.Env, WorkingDir: "/" } }],
  ]);
}
