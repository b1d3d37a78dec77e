// The witness on AWS Lambda, with its leases in DynamoDB. `systole witness function lambda` writes it with a template for a function URL and a rule of AWS IoT.
import { DynamoDBClient } from "@aws-sdk/client-dynamodb";
import { IoTDataPlaneClient, PublishCommand } from "@aws-sdk/client-iot-data-plane";
import { DynamoLeases } from "./dynamodb.js";
import { lambdaWitness } from "./lambda.js";
import { keysFrom, witness } from "./witness.js";

const {
  SYSTOLE_WITNESS_SECRET = "",
  SYSTOLE_WITNESS_TABLE = "",
  SYSTOLE_WITNESS_LONGEST_TTL_MS = "60000",
} = process.env;

const iot = new IoTDataPlaneClient({});

export const handler: ReturnType<typeof lambdaWitness> = lambdaWitness({
  handler: witness({
    store: new DynamoLeases({ client: new DynamoDBClient({}), table: SYSTOLE_WITNESS_TABLE }),
    keyOf: keysFrom(SYSTOLE_WITNESS_SECRET),
    longestTtlMs: Number(SYSTOLE_WITNESS_LONGEST_TTL_MS),
  }),
  // AWS IoT discards what a function returns to a rule, so the answer must be published.
  publish: async (topic, payload) => void (await iot.send(new PublishCommand({ topic, payload, qos: 1 }))),
});
