// Checks that no directive of ha.cf is silently ignored: each directive of heartbeat 3.0.6 works, or gives a warning with the reason. docs/reference/ha-cf.md
// must list each of them with the same text.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { HA_CF_DIRECTIVES, IGNORED_DIRECTIVES } from "./parse-ha-cf.js";

const HEARTBEAT_DIRECTIVES =
  `apiauth auto_failback autojoin baud bcast cluster compression compression_threshold conn_logd_time
  coredumps coreroot crm crm_daemon_dir crmd_spawns_pengine deadping deadtime debug debugfile
  enable_config_writes env failfast hbaping hbgenmethod hopfudge initdead keepalive log_badpack logfacility
  logfile max_rexmit_delay mcast mcast6 memreserve msgfmt nice_failback node normalpoll pacemaker ping
  ping_group quorum_server realtime record_config_changes record_pengine_inputs respawn rtprio serial
  stonith stonith_host syslogmsgfmt traditional_compression ucast ucast6 udp udpport use_apphbd use_logd
  uuidfrom warntime watchdog`.split(/\s+/);

const OWN_DIRECTIVES = ["mqtt"];
const DIRECTIVES = [...HEARTBEAT_DIRECTIVES, ...OWN_DIRECTIVES].toSorted();

const PAGE = readFileSync(new URL("../../../../../docs/reference/ha-cf.md", import.meta.url), "utf8");
const documented = new Map(
  [...PAGE.matchAll(/^\| `([a-z0-9_]+)` \| (.+) \|$/gm)].map(({ 1: directive = "", 2: text = "", index }) => {
    const fate = index < PAGE.indexOf("## Directives without effect") ? "works" : "explained";
    return [directive, { fate, text }] as const;
  }),
);

describe("the directives of ha.cf", () => {
  it("are those of heartbeat and `mqtt`", () => {
    expect(HA_CF_DIRECTIVES).toEqual(DIRECTIVES);
  });

  it("are each listed once in docs/reference/ha-cf.md", () => {
    expect([...documented.keys()].toSorted()).toEqual(DIRECTIVES);
  });

  it.each(DIRECTIVES)("docs/reference/ha-cf.md describes %s correctly", (directive) => {
    const reason = IGNORED_DIRECTIVES[directive];
    expect(documented.get(directive)?.fate).toBe(reason === undefined ? "works" : "explained");
    expect(documented.get(directive)?.text).toContain(reason ?? "");
  });
});
