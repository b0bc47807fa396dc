/** Frequent keepalive pings end a TLS connection only at a port that serves gRPC alone. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { reference, skipReason, underTest } from "../../support/binaries.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";

for (const binary of [reference, underTest]) {
  for (const servesHttp of [true, false]) {
    test(
      `${binary.name}, ${servesHttp ? "with" : "without"} HTTP on the port`,
      { skip: skipReason() },
      async (t) => {
        const servers = TestServers.for(t);
        const [config, url] = [
          await servers.memberConfig(),
          `https://127.0.0.1:${await freePort()}`,
        ];
        const apart = servesHttp
          ? []
          : [`--listen-client-http-urls=http://127.0.0.1:${await freePort()}`];
        const flags = [
          "--auto-tls",
          `--listen-client-urls=http://127.0.0.1:${config.clientPort},${url}`,
          ...apart,
        ];
        await servers.start(binary(), config, { flags });
        // `destroyed` shows it.
        const session = connect(url, { rejectUnauthorized: false }).on("error", () => undefined);
        await once(session, "remoteSettings");
        for (let count = 0; count < 20 && !session.destroyed; count++, await sleep(20)) {
          await new Promise((resolve) => void session.ping(resolve));
        }
        const isKept = !session.destroyed;
        session.destroy();
        assert.equal(isKept, servesHttp);
      },
    );
  }
}
