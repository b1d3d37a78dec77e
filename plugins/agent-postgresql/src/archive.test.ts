import { expect, it } from "vitest";
import { inheritedAmong } from "./archive.js";
import { readerOf } from "./archive-store.js";

const segment = (timeline: number, number: number) => `0000000${timeline}000000000000000${number}`;

it("inherits no segment in which a later timeline begins", () => {
  const whole = [segment(1, 3), "00000002.history", segment(2, 4)];
  const others = [
    segment(1, 4),
    segment(2, 5),
    `${segment(2, 5)}.partial`,
    "00000003.history",
    segment(3, 5),
    "archive_status",
  ];
  expect(inheritedAmong([...whole, ...others].toSorted())).toEqual(whole);
});

it.each([
  ["test ! -f /a/%f && cp %p /a/%f", 'cp /a/%f "%p"'],
  ["gzip < %p > /a/%f.gz", 'gzip -d </a/%f.gz >"%p"'],
  ['pgbackrest --stanza=db archive-push "%p"', 'pgbackrest --stanza=db archive-get %f "%p"'],
  ["envdir /etc/wal-g wal-g wal-push %p", 'envdir /etc/wal-g wal-g wal-fetch %f "%p"'],
  ["scp %p backup:/a/%f", ""],
  ["aws s3 cp %p s3://a/%f", ""],
])("reads what `%s` has written", (command, reader) => expect(readerOf(command)).toBe(reader));
