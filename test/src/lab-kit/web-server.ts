// A web server with the page, the download and the upload of the lab: the service that a script starts, and the one behind HAProxy, which names its
// node in a header. It knows nothing of switchovers.
// Usage: node web-server.js PORT
import { createServer } from "node:http";
import { hostname } from "node:os";
import { DOWNLOAD_BYTES } from "./lasting-connections.js";

const DOWNLOAD = Buffer.alloc(DOWNLOAD_BYTES);

createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
  const node = String(request.headers["x-node"] ?? hostname());
  request
    .resume()
    .on("end", () => response.end(request.url === "/download" ? DOWNLOAD : `this is ${node}!\n`));
}).listen(Number(process.argv[2]));
