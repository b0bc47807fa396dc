/** Each kind of key either works in a handshake, or is rejected when it is loaded. */
import assert from "node:assert/strict";
import { generateKeyPairSync, type KeyObject, sign, X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import test from "node:test";
import { connect, createServer, type TLSSocket } from "node:tls";
import { silentLog } from "../../base/platform/log.ts";
import { type CertificateOptions, makeCertificate, signatureOf } from "./certificates.ts";
import { bitString, fieldsOf, pem, sequence, tlv } from "./der.ts";
import { loadTls } from "./load-tls.ts";
import type { TlsSettings } from "./settings.ts";

interface Keys {
  readonly publicKey: KeyObject;
  readonly privateKey: KeyObject;
}

/** The position of the public key among the signed fields of a certificate. */
const KEY_FIELD = 6;

/** Returns the settings of a port with this key, whose certificate a CA with that key has signed. */
function settingsWith(own: Keys, authority: Keys): TlsSettings {
  const period = { notBefore: Date.now() - 60_000, notAfter: Date.now() + 3_600_000 };
  const ofAuthority = { ...period, commonName: "authority", uses: ["authority"] } as const;
  const issuer = { ...makeCertificate(ofAuthority).issuer, key: authority.privateKey };

  // `makeCertificate` always generates an ECDSA key, so that is replaced.
  const certify = (options: CertificateOptions, { publicKey }: Keys): string => {
    const { raw } = new X509Certificate(makeCertificate({ ...options, issuer }).certificatePem);
    const signedFields = fieldsOf(fieldsOf(fieldsOf(raw)[0]!.value)[0]!.value)
      .map(({ tag, value }) => tlv(tag, value))
      .with(KEY_FIELD, publicKey.export({ type: "spki", format: "der" }));
    const body = sequence(...signedFields);
    const { hash, algorithm } = signatureOf(issuer.key);
    return pem("CERTIFICATE", sequence(body, algorithm, bitString(sign(hash, body, issuer.key))));
  };
  const ofPort = {
    ...period,
    commonName: "m1",
    hosts: ["127.0.0.1"],
    uses: ["server", "client"],
  } as const;
  return {
    certificate: { pem: certify(ofPort, own) },
    key: { pem: own.privateKey.export({ type: "pkcs8", format: "pem" }) },
    trustedAuthority: { pem: certify(ofAuthority, authority) },
  };
}

for (const [kind, generate] of Object.entries({
  "ML-DSA-44": () => generateKeyPairSync("ml-dsa-44"),
  "ML-DSA-65": () => generateKeyPairSync("ml-dsa-65"),
  "ML-DSA-87": () => generateKeyPairSync("ml-dsa-87"),
})) {
  test(`both sides accept certificates and a CA with keys of ${kind}`, async (t) => {
    const tls = loadTls(settingsWith(generate(), generate()), silentLog);
    const server = createServer(tls.server.options());
    tls.server.refresh(server);
    t.after(() => server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");

    const { port } = server.address() as AddressInfo;
    const client = connect({ ...tls.client.options(), host: "127.0.0.1", port });
    t.after(() => client.destroy());
    const [[accepted]] = (await Promise.all([
      once(server, "secureConnection"),
      once(client, "secureConnect"),
    ])) as [[TLSSocket], unknown];
    t.after(() => accepted.destroy());

    tls.client.verify(client, "127.0.0.1");
    assert.equal(client.destroyed, false);
    assert.equal(await tls.server.rejectionReason(accepted), undefined);
    assert.equal(tls.server.commonName(accepted), "m1");
  });
}

test("a key with which each handshake would fail is rejected, with the kinds that work", () => {
  const authority = generateKeyPairSync("ed25519");
  const useless = {
    ed448: generateKeyPairSync("ed448"),
    secp256k1: generateKeyPairSync("ec", { namedCurve: "secp256k1" }),
    "rsa-pss": generateKeyPairSync("rsa-pss", { modulusLength: 1_024 }),
  };
  for (const [kind, keys] of Object.entries(useless)) {
    assert.throws(() => loadTls(settingsWith(keys, authority), silentLog), {
      code: "TLS_INVALID",
      message: new RegExp(`a key of the kind ${kind}: use RSA`),
    });
  }
});
