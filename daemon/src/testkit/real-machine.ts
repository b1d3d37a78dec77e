// This machine, for tests that use its files and sockets.
import { Parts } from "@systole/core/parts";
import type { Machine } from "../kit/machine.js";
import { linuxMachine } from "../linux/machine.js";
import { type ServiceContext, Daemon } from "../node/peers/service.js";
import { STANDARD_PLUGINS } from "@systole/program";

export const machine = linuxMachine(STANDARD_PLUGINS);

/** This machine, with some members of its ports replaced. */
export function machineWith(changes: { readonly [Port in keyof Machine]?: Partial<Machine[Port]> }): Machine {
  const ports = Object.entries(changes).map(([port, members]) => [
    port,
    Object.setPrototypeOf({ ...members }, machine[port as keyof Machine]),
  ]);
  return { ...machine, ...Object.fromEntries(ports) };
}

/** A daemon's context on this machine, with only the members that a test needs. */
export function contextWith(members: object): ServiceContext {
  const context = { machine, parts: new Parts(), ...members } as ServiceContext;
  context.parts.with(Daemon, context);
  return context;
}
