// Declares `systole wire decode` and `systole wire sniff`.
import { Option } from "commander";
import { type Commands, wholeNumber } from "@systole/daemon/internal";
import type { DecodeOptions } from "./decode.js";
import type { SniffOptions } from "./sniff.js";

const MAX_PORT = 65_535;
const DEFAULT_PORT = 694;

const authkeys = () =>
  new Option("--authkeys <file>", "file with the keys that verify signatures; without it, none is verified");

export const commands: Commands = (program, terminal, machine) => {
  const wire = program.command("wire").description("show the messages of a cluster").helpCommand(false);
  wire
    .command("decode")
    .description("print captured messages as lines of JSON")
    .argument("<payload...>", "files with one captured UDP payload each; - reads stdin")
    .addOption(authkeys())
    .option("--reencode", "also encode and sign each message again, and print whether the bytes are the same")
    .action(async (payloads: readonly string[], options: DecodeOptions) =>
      (await import("./decode.js")).decode(machine, payloads, options, terminal),
    );
  wire
    .command("sniff")
    .description("print the messages on an interface until Ctrl-C; needs root and tcpdump")
    .argument("<interface>", "e.g. eth0, or any")
    .addOption(authkeys())
    .addOption(
      new Option("--port <port>", "UDP port of the cluster")
        .default(DEFAULT_PORT)
        .argParser(wholeNumber(1, MAX_PORT)),
    )
    .addOption(
      new Option("--count <count>", "end after this number of messages").argParser(
        wholeNumber(1, 999_999_999),
      ),
    )
    .option("--json", "print lines of JSON, as `decode` does")
    .action(async (name: string, options: SniffOptions) =>
      (await import("./sniff.js")).sniff(machine, name, options, terminal),
    );
};
