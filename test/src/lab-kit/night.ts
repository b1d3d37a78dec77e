// A night of a cluster with 60 groups: an update, a drill, and a failover. For the test of the page's history, and for the screenshots.
import { setTimeout as pause } from "node:timers/promises";
import { THREE } from "./machine-files.js";
import { openPageLab, type PageLab } from "./page-lab.js";

const KINDS = ["api", "cache", "files", "ldap", "mail", "proxy", "queue", "search", "vpn", "wiki"];
const NAMES = Array.from({ length: 58 }, (_, index) => `${KINDS[Math.floor(index / 6)]}-${(index % 6) + 1}`);
const each = (line: (name: string, index: number) => string): string => NAMES.map(line).join("\n");

const TIMINGS = "{ keepalive: 500ms, warntime: 2s, deadtime: 8s }";
const GROUPS = `groups:
  web: { resources: [10.10.180.20/24, nginx], prefer: [alpha, charlie, bravo] }
  db: { resources: [10.10.180.30/24/eth0, store], prefer: [bravo, alpha, charlie] }
${each((name, index) => `  ${name}: { resources: [${name}-service], prefer: [${THREE[index % 3]}] }`)}
resources:
  store: { agent: "heartbeat:service", arguments: [store], monitor: { every: 1s } }
${each((name) => `  ${name}-service: { agent: "heartbeat:service", arguments: [${name}], monitor: { every: 10m } }`)}
sync: { web: { paths: [/etc/nginx] } }
`;

/** Resolves when the update and the drill are over. */
export async function openNight(): Promise<
  PageLab & { readonly systole: (...words: string[]) => Promise<string> }
> {
  const lab = await openPageLab(GROUPS, TIMINGS);
  const systole = (...words: string[]): Promise<string> => lab.cluster.systole("charlie", ...words);
  await lab.cluster.prepare(async () => {
    await systole("update", "--reboot", "never", "--", "true");
    await pause(3000);
    await systole("drill", "web");
    await pause(3000);
  });
  return { ...lab, systole };
}
