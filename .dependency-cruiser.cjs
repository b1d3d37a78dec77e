// Which package may import which: the table of docs/internals/architecture.md as rules.
/** @type {import('dependency-cruiser').IConfiguration} */
const test = "\\.test\\.ts$";
/** The bundled plugins that are built on `@systole/daemon/internal`. */
const WITH_INTERNALS = "drill|explain|history|reachability|report|simulate|sync|web|wire";
/** The folders of daemon/src/node. Each imports only those before it, so none is in a cycle. */
const ROOMS = [
  "problems",
  "config",
  "journal",
  "plugins",
  "status",
  "control",
  "peers",
  "service-files",
  "reconfigure",
  "heartbeat",
  "host",
];
/** The same for core/src/engine. */
const ENGINE_ROOMS = [
  "membership",
  "transfer",
  "consensus",
  "record",
  "runner",
  "watchdog",
  "fencing",
  "isolation",
  "ownership",
  "r1",
  "rules",
  "order",
  "replication",
  "forecast",
  "settings",
  "replicas",
  "placement",
  "home",
  "scores",
  "arbiter",
];
/** The files beside those folders that all of them may import. The other files there join the folders. */
const ENGINE_BASE = "limits|lookups|nodes|operator-requests|protocol|read-json|reason|whole-state";

module.exports = {
  forbidden: [
    {
      name: "one-reader-and-one-editor-of-systole-yaml",
      comment: "The other exceptions write new text, or read other files.",
      severity: "error",
      from: {
        path: `^(daemon|plugins/(${WITH_INTERNALS}))/src/`,
        pathNot: [
          test,
          "/testkit/",
          "/(systole-yaml/(reader|editor)|kit/yaml-text|web/src/web-config)\\.ts$",
        ],
      },
      to: { path: "(^|node_modules/)yaml(/|$)" },
    },
    {
      name: "kit-imports-no-other-floor",
      severity: "error",
      from: { path: "^daemon/src/kit/", pathNot: test },
      to: { path: "^daemon/src/", pathNot: "^daemon/src/kit/" },
    },
    {
      name: "the-adapters-for-linux-import-no-feature",
      severity: "error",
      from: { path: "^daemon/src/linux/", pathNot: test },
      to: { path: "^daemon/src/features" },
    },
    {
      name: "the-node-imports-no-feature",
      severity: "error",
      from: { path: "^daemon/src/node/", pathNot: test },
      to: { path: "^daemon/src/", pathNot: "^daemon/src/(kit/|node/|migrate/migrate\\.ts$)" },
    },
    ...ROOMS.map((room, index) => ({
      name: "the-folders-of-the-node-import-downwards",
      severity: "error",
      from: { path: `^daemon/src/node/${room}/`, pathNot: test },
      to: {
        path: "^daemon/src/node/",
        pathNot: `^daemon/src/node/(${ROOMS.slice(0, index + 1).join("|")})/`,
      },
    })),
    {
      name: "features-see-each-other-by-their-index",
      severity: "error",
      from: { path: "^daemon/src/features/([^/]+)/", pathNot: test },
      to: {
        path: "^daemon/src/",
        pathNot: "^daemon/src/(kit/|node/|migrate/migrate\\.ts$|features/($1/|[^/]+/index\\.ts$))",
      },
    },
    {
      name: "the-list-sees-features-by-their-index",
      severity: "error",
      from: { path: "^daemon/src/(cli|daemon|help|host-plugins|program|run-daemon)\\.ts$" },
      to: { path: "^daemon/src/features/", pathNot: "/index\\.ts$" },
    },
    {
      name: "features-are-in-no-cycle",
      severity: "error",
      from: { path: "^daemon/src/features/([^/]+)/", pathNot: test },
      to: { path: "^daemon/src/features/", pathNot: "^daemon/src/features/$1/", circular: true },
    },
    {
      name: "the-daemon-imports-no-plugin",
      severity: "error",
      from: { path: "^daemon/src/", pathNot: `/testkit/|${test}` },
      to: { path: "^(plugins|program)/" },
    },
    {
      name: "no-cycles",
      severity: "error",
      from: {},
      to: { circular: true },
    },
    {
      name: "ports-import-nothing",
      severity: "error",
      from: { path: "^core/src/ports", pathNot: test },
      to: { pathNot: "^core/src/ports" },
    },
    {
      name: "engine-is-pure",
      severity: "error",
      from: { path: "^core/src/engine", pathNot: test },
      to: { pathNot: "^core/src/(ports|events|message|engine)" },
    },
    ...ENGINE_ROOMS.map((room, index) => ({
      name: "the-folders-of-the-engine-import-downwards",
      severity: "error",
      from: { path: `^core/src/engine/${room}/`, pathNot: `${test}|/testkit/` },
      to: {
        path: "^core/src/engine/",
        pathNot: `^core/src/engine/((${ENGINE_ROOMS.slice(0, index + 1).join("|")})/|(${ENGINE_BASE})\\.ts$)`,
      },
    })),
    {
      name: "the-base-of-the-engine-imports-only-itself",
      severity: "error",
      from: { path: `^core/src/engine/(${ENGINE_BASE})\\.ts$` },
      to: { path: "^core/src/engine/", pathNot: `^core/src/engine/(${ENGINE_BASE})\\.ts$` },
    },
    {
      name: "events-and-spans-are-pure",
      severity: "error",
      from: { path: "^core/src/(events/|spans/|event-words)", pathNot: test },
      to: { pathNot: "^core/src/(ports|events|spans|event-words)" },
    },
    {
      name: "message-is-pure-but-for-codecs",
      severity: "error",
      from: { path: "^core/src/message", pathNot: test },
      to: {
        pathNot: "^(core/src/(ports|message|engine)|node_modules/(fflate|@openpgp/unbzip2-stream))",
      },
    },
    {
      name: "runtime-has-no-node",
      severity: "error",
      from: { path: "^core/src/(runtime|di)", pathNot: `${test}|/testkit/` },
      to: {
        pathNot:
          "^(core/src/(ports|events|message|engine|runtime|di)|node_modules/(tsyringe|reflect-metadata))",
      },
    },
    {
      name: "hosts-of-functions-have-no-node",
      severity: "error",
      from: { path: "^core/src/host/(lambda|workers|cluster-function|function-|dynamo-)", pathNot: test },
      to: {
        pathNot:
          "^core/src/((ports|events|engine|http|runtime)/|host/(cluster-function|function-|dynamo-|node-clock))",
      },
    },
    {
      name: "only-di-touches-tsyringe",
      severity: "error",
      from: { pathNot: "^core/src/di/" },
      to: { path: "node_modules/tsyringe" },
    },
    {
      name: "signed-calls-have-no-node",
      severity: "error",
      from: { path: "^core/src/http", pathNot: test },
      to: { pathNot: "^core/src/(http|ports|host/http-client)" },
    },
    {
      name: "sdk-sees-ports-and-signed-calls-only",
      severity: "error",
      from: {
        path: "^sdk/src",
        pathNot: `^sdk/src/(functions/(node|settings|function-protocol)|node/.+|daemon/.+|internal/.+|testkit/test-contract|testing/(fuzz-targets|first-names))\\.ts$|${test}`,
      },
      to: { pathNot: "^(sdk/src|core/(src|dist)/(ports|http|host/virtual-clock|runtime/plugin-alone))" },
    },
    {
      name: "the-witness-sees-the-sdk-only",
      severity: "error",
      from: { path: "^witness/src", pathNot: test },
      to: { path: "^(core|plugins|daemon|test|examples)/" },
    },
    {
      name: "the-witness-has-no-node-outside-of-its-entry",
      severity: "error",
      from: { path: "^witness/src", pathNot: `^witness/src/(node\\.ts|testing/)|${test}` },
      to: { dependencyTypes: ["core"] },
    },
    {
      name: "one-entry-of-the-sdk-is-for-node",
      severity: "error",
      from: { path: "^sdk/src/functions/node\\.ts$" },
      to: {
        pathNot: "^((node:)?(https?|net|crypto|fs/promises)$|core/(src|dist)/(http|ports|host/http-client))",
      },
    },
    {
      name: "plugins-see-the-sdk-only",
      severity: "error",
      from: { path: "^plugins/([^/]+)/src", pathNot: [test, `^plugins/(${WITH_INTERNALS})/`] },
      to: { path: "^(core|sim|daemon|program|test|examples)/" },
    },
    {
      name: "bundled-plugins-see-the-daemon-by-internal",
      severity: "error",
      from: { path: `^plugins/(${WITH_INTERNALS})/src`, pathNot: [test, "/testing/fixtures"] },
      to: { path: "^(daemon|program|test|examples)/", pathNot: "^daemon/src/(internal/|index\\.ts$)" },
    },
    {
      name: "plugins-see-each-other-by-token",
      severity: "error",
      from: { path: "^plugins/([^/]+)/src", pathNot: test },
      to: { path: "^plugins/", pathNot: "^plugins/($1/|[^/]+/src/port\\.ts$)" },
    },
    {
      name: "the-simulator-sees-the-core-and-the-witness-only",
      severity: "error",
      from: { path: "^sim/src", pathNot: `^sim/src/testing/|${test}` },
      to: {
        pathNot:
          "^(sim/src|core/(src|dist)/(index|ports/index|engine/index|event-words)|witness/(src|dist)/index)",
      },
    },
    {
      name: "the-simulator-is-seen-by-its-entry",
      severity: "error",
      from: { path: "^(daemon|plugins|examples)/", pathNot: test },
      to: { path: "^sim/", pathNot: "^sim/(src|dist)/index" },
    },
    {
      name: "daemon-uses-entry-points",
      severity: "error",
      from: { path: "^(daemon|plugins)/", pathNot: test },
      to: {
        path: "^core/(src|dist)/(message|engine|di)/",
        pathNot: "^core/(src|dist)/(message/index|di/parts)",
      },
    },
    {
      name: "only-the-wire-tool-sees-the-codec",
      severity: "error",
      from: { path: "^(daemon|plugins)/", pathNot: `^plugins/wire/|${test}` },
      to: { path: "^core/(src|dist)/message/" },
    },
    {
      name: "examples-use-entry-points",
      severity: "error",
      from: { path: "^examples", pathNot: "^examples/own-daemon/" },
      to: { path: "^(core|plugins)/", pathNot: "^plugins/cloud-[^/]+/(src|dist)/function\\." },
    },
    {
      name: "an-own-daemon-uses-entry-points",
      severity: "error",
      from: { path: "^examples/own-daemon/" },
      to: { path: "^(core|daemon|plugins)/", pathNot: "/src/index\\.ts$" },
    },
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    exclude: { path: "(^|/)dist/" },
    tsPreCompilationDeps: true,
    skipAnalysisNotInRules: true,
    tsConfig: { fileName: "tsconfig.base.json" },
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["@systole/source", "import", "types", "default"],
    },
  },
};
