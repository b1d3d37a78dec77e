// The service `drill` of the daemon.
import * as v from "valibot";
import type { Service } from "../peers/service.js";

const Input = v.object({});

export const drillService: Service<v.InferOutput<typeof Input>> = {
  input: Input,
  forReaders: () => false,
  answer: () => null,
};
