// Finds expired certificates among the files that the services read.
import type { DaemonContext } from "../../node/peers/service.js";
import { ExpiredCertificates } from "../../node/status/expired-certificates.js";
import { localResources, type Source } from "./source.js";

const EVERY_MS = 10_000;

export function certificates(context: DaemonContext): Source {
  const expired = new ExpiredCertificates();
  return {
    everyMs: EVERY_MS,
    isCostly: true,
    async examine(signal) {
      const paths: (readonly string[])[] = [];
      for (const { agent, spec } of localResources(context))
        paths.push((await agent.files?.(spec, signal)) ?? []);
      return { alerts: await expired.among(paths.flat()) };
    },
  };
}
