import { type Fault } from "@systole/sim";
export declare const FAULT_SHAPES: Readonly<Record<string, string>>;
/** Reads the line of a fault. Throws an error that says what to write instead. */
export declare function parseFault(line: string): Fault;
/** Returns a duration in milliseconds. Throws if the text is not a duration. */
export declare function parseSpan(text: string): number;
//# sourceMappingURL=parse-fault.d.ts.map
