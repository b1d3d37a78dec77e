// A cloud whose API only a function may call.
import { type Cloud, CloudError, timeLimit } from "@systole/sdk";
import { asCloudAnswer, type CloudCall, type FunctionClient, WORKING_SHARE } from "@systole/sdk/functions";

export function functionCloud(client: FunctionClient, withinMs: number): Cloud {
  const ask = async (
    operation: CloudCall["operation"],
    address: string,
    node: string,
    signal: AbortSignal,
  ): Promise<string | undefined> => {
    const call = { port: "cloud", operation, address, node } as const;
    const asked = await client.ask(
      call,
      WORKING_SHARE * withinMs,
      asCloudAnswer,
      timeLimit(withinMs, signal),
    );
    if (!asked.ok)
      throw new CloudError(
        asked.isUnknown && operation === "assign" ? "unknown" : "unavailable",
        `the function cannot be called: ${asked.reason}`,
      );
    if (!asked.answer.ok) throw new CloudError(asked.answer.failure, asked.answer.reason);
    return asked.answer.holder;
  };
  return {
    holderOf: (...given) => ask("holderOf", ...given),
    assign: async (...given) => void (await ask("assign", ...given)),
    test: async (...given) => void (await ask("test", ...given)),
  };
}
