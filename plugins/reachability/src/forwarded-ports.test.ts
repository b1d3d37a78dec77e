import { expect, it } from "vitest";
import { forwardsIn } from "./forwarded-ports.js";

it.each([
  [
    "-A DOCKER ! -i docker0 -p tcp -m tcp --dport 80 -j DNAT --to-destination 172.17.0.2:8080",
    "80/tcp  8080/tcp",
  ],
  [
    "-A PREROUTING -d 192.0.2.10/32 -p udp -m udp --dport 53 -j REDIRECT --to-ports 5353",
    "53/udp 192.0.2.10 5353/udp",
  ],
  ["\t\ttcp dport 80 redirect to :8080", "80/tcp  8080/tcp"],
  [
    "\t\tip daddr 192.0.2.10 tcp dport { 80, 443 } dnat ip to 10.0.0.2",
    "80/tcp 192.0.2.10 80/tcp,443/tcp 192.0.2.10 443/tcp",
  ],
  ["\t\ttcp dport 1000-2000 dnat to 10.0.0.2", ""],
  ["\t\ttcp dport 22 accept", ""],
])("%s", (rule, found) => {
  expect(
    forwardsIn(rule)
      .map((one) => Object.values(one).join(" "))
      .join(),
  ).toBe(found);
});
