/** Lists what running members of a build serve: their HTTP routes, and their metrics with their labels. */
import { familyOf, parseMetrics } from "../support/metrics-page.js";
import type { Server, TestServers } from "../support/servers.js";
import type { Build } from "./build.js";
import type { Interface } from "./interface.js";

/** Starts two members for each version of etcd that the build can act as: some metrics need a peer, and some a version. */
export async function listServed(build: Build, testServers: TestServers, found: Interface): Promise<void> {
  const flags = [
    "--enable-pprof",
    "--metrics=extensive",
    ...(found.has("flag --autopilot") ? ["--autopilot=space"] : []),
  ];
  listDeclaredMetrics(build, found);
  const paths = await candidatePaths(build);
  for (const version of found.has("flag --emulate") ? ["3.5", "3.6", "3.7"] : ["3.5"]) {
    const memberConfigs = [await testServers.memberConfig("m1"), await testServers.memberConfig("m2")];
    const options = { founding: { memberConfigs, state: "new" }, flags, env: { WALNUT_EMULATE: version } } as const;
    const servers = await Promise.all(memberConfigs.map((each) => testServers.start(build.binary, each, options)));
    for (const server of servers) {
      await server.client.put("a", "1");
      await listMetrics(server.address, found);
    }
    await listRoutes(servers[0]!, paths, found);
    await Promise.all(servers.map((server) => server.kill()));
  }
}

/** A metric with labels is served only after its first event, such as a snapshot that fails. So the tables in the source count, too. */
function listDeclaredMetrics(build: Build, found: Interface): void {
  const declaration = /^ +((?:etcd|walnut)_\w+): \{\s*kind:([^}]*)\}/gm;
  for (const [, name, fields] of build
    .sourceTexts(/^(?:server|api|peer|host|autopilot|backup)\//)
    .join("\n")
    .matchAll(declaration)) {
    const labels = /labels: \[(.*?)\]/.exec(fields!)?.[1]?.match(/\w+/g) ?? [];
    found.add(`metric ${name}`, [
      ...labels.map((label) => `${label}=`),
      ...(fields!.includes('"histogram"') ? ["le="] : []),
    ]);
  }
}

/** Adds the metrics of a member or an archiver. */
export async function listMetrics(address: string, found: Interface): Promise<void> {
  const text = await (await fetch(`http://${address}/metrics`)).text();
  const page = parseMetrics(text.replace(/^\n/gm, "").replace(/^(\w.*) \S+$/gm, "$1 0")); // the first release has empty lines, and other forms of numbers
  // These two exist only while Node has a request in flight, and after its first garbage collection.
  for (const key of [...page.series.keys()].filter((each) => !/^nodejs_(?:active_requests\{|gc_)/.test(each)))
    found.add(`metric ${familyOf(page, key)}`, key.match(/(?<=[{,])\w+=(?=")/g) ?? []);
}

/** Adds those of the paths that a member knows. It rejects the method on nearly all of them, so nothing is carried out. */
export async function listRoutes({ memberConfig }: Server, paths: readonly string[], found: Interface): Promise<void> {
  for (const [name, port] of Object.entries({ client: memberConfig.clientPort, peer: memberConfig.peerPort })) {
    for (const path of paths.filter((each) => !found.has(`route ${name} ${each}`))) {
      const response = await fetch(`http://127.0.0.1:${port}${path}?seconds=1`, {
        method: "PATCH",
        redirect: "manual",
      });
      await response.arrayBuffer();
      if (response.status !== 404) found.add(`route ${name} ${path}`);
    }
  }
}

/** No table has all routes, so each string of the server's source that looks like a path is tried, too. */
export async function candidatePaths(build: Build): Promise<string[]> {
  type Table = ReadonlyMap<string, unknown>;
  const api = await build.load<{ createHttpTable(parts: object): Table; profileEndpoints(): Table }>("api/index.ts");
  const { GATEWAY_ROUTES } = await build.load<{ GATEWAY_ROUTES: Table }>("gateway/routes.ts");
  const tables = [api.createHttpTable({ member: {}, metrics: {} }), api.profileEndpoints(), GATEWAY_ROUTES];
  const strings = build
    .sourceTexts(/^(?:server|api|peer|embed|host)\/(?!.*testing\/)/)
    .flatMap((text) => text.match(/(?<=")\/[a-z][\w/-]*(?=")/g) ?? []);
  return [...new Set([...tables.flatMap((table) => [...table.keys()]), ...strings])];
}
