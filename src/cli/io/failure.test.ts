import assert from "node:assert/strict";
import test from "node:test";
import { nextStep } from "./failure.ts";

test("only the refusal of a waiting member says that a request had no effect", () => {
  const stepFor = (text: string): string =>
    nextStep(`rpc error: code = Unavailable desc = ${text}`)!;
  assert.match(stepFor("there is no connection available"), /has rejected the request/);
  assert.match(stepFor("walnut: m2 does not answer"), /has rejected the request/);
  assert.match(stepFor("walnut: the disk is stalled"), /may or may not have been applied/);
});

test("a restore into a directory with data names both ways out", () => {
  assert.match(
    nextStep('data-dir "d" not empty or could not be read')!,
    /a new --data-dir, or move the old one aside/,
  );
});

test("etcdctl's texts for a wrong flag get the way out", () => {
  const adviceByMessage = {
    "KeyFile and CertFile must both be present[key: , cert: c.pem]": /both --cert and --key/,
    "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched":
      /--cert takes the certificate/,
    'couldn\'t find local name "x" in the initial cluster configuration': /set --name/,
    "member peer urls not provided": /add --peer-urls/,
    "URL scheme must be http, https, unix, or unixs: foo": /whole URL/,
    "failed to revoke lease (etcdserver: requested lease not found)": /has expired/,
  };
  for (const [message, advice] of Object.entries(adviceByMessage)) {
    assert.match(nextStep(message) ?? "", advice);
  }
});
