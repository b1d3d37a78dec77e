// The service `report`: collects this node's part of a report. Secrets are masked before anything leaves the node.
import * as v from "valibot";
import { runSubprocess } from "@systole/daemon/internal/host";
import type { Service } from "@systole/daemon/internal";

const Texts = v.optional(v.pipe(v.array(v.pipe(v.string(), v.minLength(1))), v.readonly()));
/** `from`, `to`: milliseconds since 1970. Absent `to`: until now, whatever the node's clock says. */
const ReportQuestion = v.object({
  from: v.number(),
  to: v.optional(v.number()),
  mask: Texts,
  maskKey: Texts,
});
export type ReportQuestion = v.InferOutput<typeof ReportQuestion>;

export const reportService: Service<ReportQuestion> = {
  input: ReportQuestion,
  forReaders: () => false,
  answer: (question, context) => runSubprocess("collect-report", question, context),
};
