// Intentionally wrong providers of the daemon's ports, for the tests of their contracts.
import type { Command, JournalEntry, Receiver } from "../../daemon/index.js";
import type { SubjectSource } from "../contract.js";
import type {
  CommandSubject,
  ConverterSubject,
  PeerServiceSubject,
  ReceiversSubject,
  SettingsSubject,
  TaskSubject,
} from "../daemon-contracts.js";
import type { ContractTrial } from "./contract-trial.js";

const command = (fields: Partial<Command>): SubjectSource<CommandSubject> => ({
  open: () => ({ command: { summary: "greet", ...fields } }),
});

export const commands: ContractTrial<CommandSubject> = {
  right: command({ options: { "--to <name>": "" }, run: async ({ out }) => out.write("hello\n") }),
  wrong: [
    {
      name: "has an option without dashes",
      source: command({ options: { json: "" } }),
      caughtBy: ["declared"],
    },
    {
      name: "leaves a line open",
      source: command({ run: async ({ out }) => out.write("hello") }),
      caughtBy: ["succeeds"],
    },
  ],
};

const service = (answer: (inputs: readonly unknown[]) => unknown): SubjectSource<PeerServiceSubject> => ({
  open: (_provide, inputs: unknown[] = []) => ({
    service: { answer: async (input) => (inputs.push(input), answer(inputs)) },
  }),
});

export const peerServices: ContractTrial<PeerServiceSubject> = {
  right: service((inputs) => ({ inputs })),
  wrong: [
    { name: "answers with a date", source: service(() => ({ at: new Date() })), caughtBy: ["json"] },
    {
      name: "stays broken",
      source: service((inputs) => inputs.includes("") && Promise.reject(new Error("broken"))),
      caughtBy: ["other-input"],
    },
  ],
};

const task = (afterStop: (isOn: boolean) => Promise<boolean>): SubjectSource<TaskSubject> => ({
  open() {
    let isOn = false;
    return {
      task: { start: async () => void (isOn = true), stop: async () => void (isOn = await afterStop(isOn)) },
      works: async () => isOn,
    };
  },
});

export const tasks: ContractTrial<TaskSubject> = {
  right: task(async () => false),
  wrong: [
    { name: "never stops", source: task(async (isOn) => isOn), caughtBy: ["works"] },
    {
      name: "needs a start",
      source: task(async (isOn) => !isOn && Promise.reject(new Error("no timer"))),
      caughtBy: ["stop-first"],
    },
  ],
};

const key = (value: () => unknown): SubjectSource<SettingsSubject> => ({
  open: () => ({ settings: { schema: ({ Flag }) => Flag, value }, written: true }),
});

export const settings: ContractTrial<SettingsSubject> = {
  right: key(() => [1]),
  wrong: [
    { name: "makes a set", source: key(() => new Set([1])), caughtBy: ["json"] },
    { name: "makes another value each time", source: key(Math.random), caughtBy: ["json"] },
  ],
};

const ENTRY: JournalEntry = { seq: 1, time: "", node: "alpha", level: "info", name: "test", fields: {} };
const CHAT: Receiver = {
  name: "chat",
  settings: {},
  wants: () => true,
  send: async () => ({ ok: true, answer: "" }),
};
const receiver = (fields: () => Partial<Receiver>): SubjectSource<ReceiversSubject> => ({
  open: () => ({ receivers: { list: () => [{ ...CHAT, ...fields() }] }, entry: ENTRY }),
});

export const receivers: ContractTrial<ReceiversSubject> = {
  right: receiver(() => ({})),
  wrong: [
    {
      name: "changes its settings",
      source: receiver(() => ({ settings: Math.random() })),
      caughtBy: ["recognised"],
    },
    {
      name: "rejects when it is aborted",
      source: receiver(() => ({
        send: async (entry, signal) => (signal.throwIfAborted(), CHAT.send(entry, signal)),
      })),
      caughtBy: ["delivers"],
    },
  ],
};

const converter = (reads: RegExp, name: string): SubjectSource<ConverterSubject> => ({
  open: () => ({
    sources: [{ path: "ucarp.conf", text: "" }],
    converter: {
      convert: async (sources) =>
        sources.some(({ path }) => reads.test(path))
          ? { files: [{ name, text: "", mode: 0o644 }], notes: [] }
          : undefined,
    },
  }),
});

export const converters: ContractTrial<ConverterSubject> = {
  right: converter(/ucarp/, "systole.yaml"),
  wrong: [
    { name: "writes another file", source: converter(/ucarp/, "ha.cf"), caughtBy: ["converts"] },
    { name: "takes any file", source: converter(/./, "systole.yaml"), caughtBy: ["other-files"] },
  ],
};
