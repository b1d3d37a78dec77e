// The service `doctor`: examines this node for a command on any node, and reports its clock and the ports that its peers block.
import * as v from "valibot";
import { Options } from "../../node/parts.js";
import { runSubprocess } from "../../node/peers/node-subprocess.js";
import { reachabilityOf } from "../../node/peers/reachability.js";
import type { Service } from "../../node/peers/service.js";

const Input = v.object({ part: v.picklist(["clock", "examination", "ports"]) });

export const doctorService: Service<v.InferOutput<typeof Input>> = {
  input: Input,
  // An examination runs agents as root.
  forReaders: ({ part }) => part === "clock",
  answer({ part }, context) {
    if (part === "clock") return context.machine.clock.wallMs();
    if (part === "ports") return reachabilityOf(context.machine)?.blockedPorts(context) ?? [];
    return runSubprocess(
      "examine-node",
      { findsName: context.parts.get(Options).node === undefined },
      context,
    );
  },
};
