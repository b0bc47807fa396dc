import assert from "node:assert/strict";
import test from "node:test";
import { planStaticPod } from "./plan.ts";

test("the image is imported with the tool of the pod's runtime, and kubeadm is kept from putting etcd back", () => {
  for (const [scope, command] of [
    ["cri-containerd-4f1c.scope", /^ctr --namespace k8s.io images import walnut-/],
    ["crio-4f1c.scope/container", /^podman load --input walnut-/],
  ] as const) {
    const cgroups = `0::/kubepods.slice/kubepods-burstable.slice/${scope}\n`;
    const steps = planStaticPod({
      kind: "static-pod",
      manifest: "/m/etcd.yaml",
      image: "etcd:3.5",
      cgroups,
    }).switch;
    assert.match(steps[0]!.commands[0]!, command);
    assert.match(JSON.stringify(steps.at(-1)), /--etcd-upgrade=false.*kubeadm certs renew/);
  }
});
