// The logger for parts that run without a log.
import { type Logger, loggerOf } from "@systole/core/ports";

export const silent: Logger = loggerOf(() => undefined);
