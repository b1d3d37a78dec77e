/** Helpers for tests of the witness and its stores: real store servers on the loopback interface, and races between nodes. @packageDocumentation */
export { FakeBucket } from "./fake-bucket.js";
export { runRaces, type RacesInit, type RacesResult } from "./races.js";
export {
  HAS_ETCD,
  startDynamo,
  startEtcd,
  TABLE,
  type DynamoServer,
  type EtcdServer,
  type EtcdTls,
} from "./store-servers.js";
