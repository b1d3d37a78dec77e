// The request by which a resource is monitored. It is separate from the schema, which is loaded only if there is a systole.yaml.
import type { ServiceRequest } from "@systole/core/ports";
import { definedFields } from "../../../kit/defined-fields.js";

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

export function requestOf(monitor: MonitorYaml = {}): ServiceRequest | undefined {
  const { http, tcp, "expect-status": codes, "expect-body": expectBody } = monitor;
  if (http === undefined) return tcp === undefined ? undefined : { tcp };
  return definedFields({
    http,
    expectStatus: codes === undefined ? undefined : codesText(codes),
    expectBody,
  });
}
