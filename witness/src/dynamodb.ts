/** Storage of leases in a DynamoDB table, with the official client. @packageDocumentation */
import {
  ConditionalCheckFailedException,
  GetItemCommand,
  PutItemCommand,
  type DynamoDBClient,
} from "@aws-sdk/client-dynamodb";
import { type LeaseClock, type LeaseStore, type StoredLease, type TextStore, wallClock } from "./leases.js";
import { registersIn } from "./registers.js";

export interface DynamoLeasesInit {
  readonly client: DynamoDBClient;
  /** A table with the partition key `cluster`, a string, and no sort key. Must not be a global table, because those are not consistent. */
  readonly table: string;
}

export class DynamoLeases implements LeaseStore {
  readonly clock: LeaseClock = wallClock;
  readonly registers: TextStore = registersIn(this);
  readonly #client: DynamoDBClient;
  readonly #table: string;

  constructor({ client, table }: DynamoLeasesInit) {
    this.#client = client;
    this.#table = table;
  }

  async read(cluster: string, signal: AbortSignal): Promise<StoredLease | undefined> {
    const command = new GetItemCommand({
      TableName: this.#table,
      Key: { cluster: { S: cluster } },
      ConsistentRead: true,
    });
    const { Item } = await this.#client.send(command, { abortSignal: signal });
    if (Item === undefined) return undefined;
    return { text: Item["lease"]?.S ?? "", version: Item["version"]?.S ?? "" };
  }

  /**
   * The client repeats a request without an answer. If the first attempt was written nevertheless, the repetition returns false. The question is then
   * decided again, and the node is granted the lease that it already has.
   */
  async write(
    cluster: string,
    text: string,
    over: string | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    const command = new PutItemCommand({
      TableName: this.#table,
      Item: { cluster: { S: cluster }, lease: { S: text }, version: { S: crypto.randomUUID() } },
      ...(over === undefined
        ? {
            ConditionExpression: "attribute_not_exists(#cluster)",
            ExpressionAttributeNames: { "#cluster": "cluster" },
          }
        : {
            ConditionExpression: "#version = :over",
            ExpressionAttributeNames: { "#version": "version" },
            ExpressionAttributeValues: { ":over": { S: over } },
          }),
    });
    try {
      await this.#client.send(command, { abortSignal: signal });
      return true;
    } catch (error) {
      if (error instanceof ConditionalCheckFailedException) return false;
      throw error;
    }
  }
}
