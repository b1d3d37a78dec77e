// The arbiter as a function of AWS Lambda, whose runtime has the client of DynamoDB. daemon/bundle.mjs bundles it.
import { DynamoDBClient, GetItemCommand, PutItemCommand } from "@aws-sdk/client-dynamodb";
import { DynamoCell, lambdaNode, type LambdaNodeHandler } from "@systole/core/lambda";
import sealer from "@systole/auth-sealed/stored";
import { nodeOf, SECRET_NAME, secretIn, stateName } from "@systole/daemon/arbiter";

const secret = secretIn(process.env[SECRET_NAME]);
const commands = { client: new DynamoDBClient({}), GetItemCommand, PutItemCommand };

export const handler: LambdaNodeHandler = lambdaNode({
  ...nodeOf(secret, sealer),
  cell: new DynamoCell({ ...commands, table: process.env["SYSTOLE_TABLE"] ?? "", name: stateName(secret) }),
});
