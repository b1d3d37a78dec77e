// An address outside the range of the VPC, to which route tables lead. It is the only private address that can move between zones.
import type {
  ModifyNetworkInterfaceAttributeRequest,
  ReplaceRouteRequest,
  Route,
  RouteTable,
} from "@aws-sdk/client-ec2";
import { CloudError, errorText } from "@systole/sdk";
import type { Assignment } from "@systole/sdk/cloud";
import type { Ec2Api } from "./api.js";

export function routeTo(address: string, { Routes = [] }: RouteTable): Route | undefined {
  return Routes.find(({ DestinationCidrBlock }) => DestinationCidrBlock === `${address}/32`);
}

export class RoutedAddress implements Assignment {
  constructor(
    private readonly api: Ec2Api,
    private readonly address: string,
    private readonly tableIds: readonly string[],
    /** The one instance for which this object is used, and its first interface. */
    private readonly target: { readonly instance: string; readonly id: string },
  ) {}

  /** The instance holds it only when every table leads there. */
  async holder(signal: AbortSignal): Promise<string | undefined> {
    const routes = (await this.#tables(signal)).map((table) => routeTo(this.address, table));
    const others = routes.filter((route) => route?.NetworkInterfaceId !== this.target.id);
    if (others.length === 0) return this.target.instance;
    const other = others.find((route) => route !== undefined && route.State !== "blackhole");
    return other && (other.InstanceId ?? other.NetworkInterfaceId ?? other.GatewayId ?? "behind a gateway");
  }

  async assign(_instance: string, signal: AbortSignal): Promise<void> {
    const { api, target } = this;
    if (await this.#dropsPackets(signal))
      await api.call("modifyNetworkInterfaceAttribute", this.#acceptance(), signal);
    const wrong = (await this.#tables(signal)).filter(
      (table) => routeTo(this.address, table)?.NetworkInterfaceId !== target.id,
    );
    const results = await Promise.allSettled(
      wrong.map((table) => api.call(this.#methodFor(table), this.#route(table, target.id), signal)),
    );
    const failures = results.flatMap((one): unknown[] => (one.status === "rejected" ? [one.reason] : []));
    if (failures.length === 0) return;
    throw failures.length < wrong.length ? new CloudError("unknown", errorText(failures[0])) : failures[0];
  }

  async test(_instance: string, signal: AbortSignal): Promise<void> {
    const { api, target } = this;
    if (await this.#dropsPackets(signal))
      await api.dryRun("modifyNetworkInterfaceAttribute", this.#acceptance(), signal);
    for (const table of await this.#tables(signal)) {
      const present = routeTo(this.address, table)?.NetworkInterfaceId ?? target.id;
      await api.dryRun(this.#methodFor(table), this.#route(table, present), signal);
    }
  }

  /** With the source/destination check, an interface gets only packets for its own addresses. */
  async #dropsPackets(signal: AbortSignal): Promise<boolean> {
    const request = { NetworkInterfaceIds: [this.target.id] };
    const { NetworkInterfaces = [] } = await this.api.call("describeNetworkInterfaces", request, signal);
    return NetworkInterfaces[0]?.SourceDestCheck !== false;
  }

  #acceptance(): ModifyNetworkInterfaceAttributeRequest {
    return { NetworkInterfaceId: this.target.id, SourceDestCheck: { Value: false } };
  }

  #methodFor(table: RouteTable): "createRoute" | "replaceRoute" {
    return routeTo(this.address, table) === undefined ? "createRoute" : "replaceRoute";
  }

  #route({ RouteTableId }: RouteTable, NetworkInterfaceId: string): ReplaceRouteRequest {
    return { RouteTableId, DestinationCidrBlock: `${this.address}/32`, NetworkInterfaceId };
  }

  /** A filter, unlike a list of ids, does not fail when one table was deleted. */
  async #tables(signal: AbortSignal): Promise<readonly RouteTable[]> {
    const Filters = [{ Name: "route-table-id", Values: [...this.tableIds] }];
    const { RouteTables = [] } = await this.api.call("describeRouteTables", { Filters }, signal);
    if (RouteTables.length > 0) return RouteTables;
    throw new CloudError(
      "refused",
      `there is no route table ${this.tableIds.join(" or ")}; correct \`routeTables\``,
    );
  }
}
