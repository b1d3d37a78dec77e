// An Elastic IP: a public address that AWS translates to the first private address of an instance.
import type { Address, AssociateAddressRequest, DescribeAddressesRequest } from "@aws-sdk/client-ec2";
import { CloudError } from "@systole/sdk";
import type { Assignment } from "@systole/sdk/cloud";
import { codeOf, type Ec2Api } from "./api.js";

/** The first interface of an instance. EC2 does not choose among several. */
export interface FirstInterface {
  readonly id: string;
  readonly address: string;
  readonly isOnly: boolean;
}

export class ElasticIp implements Assignment {
  constructor(
    private readonly api: Ec2Api,
    private readonly allocation: string,
    /** Of the one instance for which this object is used. Absent: any instance, and an Elastic IP that it has is replaced. */
    private readonly target?: FirstInterface,
  ) {}

  async holder(signal: AbortSignal): Promise<string | undefined> {
    const { InstanceId, NetworkInterfaceId } = await this.#current(signal);
    return InstanceId || NetworkInterfaceId || undefined;
  }

  async assign(instance: string, signal: AbortSignal): Promise<void> {
    await this.#expectRoom(instance, signal);
    await this.api.call("associateAddress", this.#association(instance), signal);
  }

  async test(instance: string, signal: AbortSignal): Promise<void> {
    await this.#expectRoom(instance, signal);
    await this.api.dryRun("associateAddress", this.#association(instance), signal);
  }

  /** Each association has its own id, so a late release cannot remove the address from another instance. */
  async release(instance: string, signal: AbortSignal): Promise<void> {
    const { InstanceId, AssociationId } = await this.#current(signal);
    if (InstanceId !== instance) return;
    await this.api.call("disassociateAddress", { AssociationId }, signal).catch((error: unknown) => {
      if (codeOf(error) !== "InvalidAssociationID.NotFound") throw error;
    });
  }

  #association(instance: string): AssociateAddressRequest {
    const to =
      this.target?.isOnly === false ? { NetworkInterfaceId: this.target.id } : { InstanceId: instance };
    return { AllocationId: this.allocation, ...to, AllowReassociation: true };
  }

  /** EC2 would silently take another Elastic IP away from the instance. */
  async #expectRoom(instance: string, signal: AbortSignal): Promise<void> {
    const { target } = this;
    if (target === undefined) return;
    const own = await this.#describe({ Filters: [{ Name: "instance-id", Values: [instance] }] }, signal);
    const other = own.find(
      ({ AllocationId, PrivateIpAddress }) =>
        AllocationId !== this.allocation && (PrivateIpAddress || target.address) === target.address,
    );
    if (other === undefined) return;
    const remedy = "disassociate it, or use private addresses";
    throw new CloudError(
      "refused",
      `${instance} has the Elastic IP ${other.PublicIp}, and its address can have only one; ${remedy}`,
    );
  }

  async #current(signal: AbortSignal): Promise<Address> {
    return (await this.#describe({ AllocationIds: [this.allocation] }, signal))[0] ?? {};
  }

  async #describe(request: DescribeAddressesRequest, signal: AbortSignal): Promise<readonly Address[]> {
    return (await this.api.call("describeAddresses", request, signal)).Addresses ?? [];
  }
}
