// The request by which a resource is monitored. Apart from the schema, which a configuration without systole.yaml does not load.
import type { ServiceRequest } from "@systole/core/ports";

type Codes = string | number | readonly (string | number)[];

interface MonitorYaml {
  readonly http?: string | undefined;
  readonly tcp?: string | undefined;
  readonly "expect-status"?: Codes | undefined;
  readonly "expect-body"?: string | undefined;
}

export function codesText(codes: Codes): string {
  return String(codes).replaceAll(" ", "");
}

/** The request by which a resource is monitored, if there is one. */
export function requestOf(monitor: MonitorYaml = {}): ServiceRequest | undefined {
  const { http, tcp, "expect-status": codes, "expect-body": expectBody } = monitor;
  if (http === undefined) return tcp === undefined ? undefined : { tcp };
  return {
    http,
    ...(codes !== undefined && { expectStatus: codesText(codes) }),
    ...(expectBody !== undefined && { expectBody }),
  };
}
