import { expect, it } from "vitest";
import { causeAmong, entriesOf } from "./server-log.js";

it.each([
  [
    '10:00 UTC [7] FATAL:  directory "/a" does not exist\n10:00 UTC [7] HINT:  Create it.\nFATAL:  the database system is shutting down',
    'directory "/a" does not exist: Create it.',
  ],
  [
    'LOG:  invalid method "x"\nCONTEXT:  line 3\nFATAL:  could not load pg_hba.conf',
    'could not load pg_hba.conf: invalid method "x"',
  ],
  [
    "LOG:  server process was terminated by signal 9\nDETAIL:  alter role a password 'b'",
    "server process was terminated by signal 9",
  ],
  ['10:00 UTC,,,7,,0,PANIC,53100,"no space",,,', "no space"],
  ['{"pid":7,"error_severity":"FATAL","state_code":"F0000","message":"no key"}', "no key"],
  ["FATAL:  of the last time\npostgres: max_connections is too low", "max_connections is too low"],
  ["FATAL:  of the last time\nLOG:  starting PostgreSQL 15", undefined],
])("finds the cause in %j", (log, cause) => expect(causeAmong(entriesOf(log))).toBe(cause));

it.each([
  ['FATAL:  database "typo" does not exist', undefined],
  [
    "FATAL:  no space\nLOG:  startup process (PID 7) exited with exit code 1\nFATAL:  of a client",
    "no space",
  ],
  ["FATAL:  of a client\nPANIC:  no space", "no space"],
])("does not blame a session for the end of an open server: %j", (log, cause) =>
  expect(causeAmong(entriesOf(log), true)).toBe(cause),
);
