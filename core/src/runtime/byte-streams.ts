// Compression with the streams that every runtime has.

/** Throws RangeError when the output has more than `mostBytes`. */
export async function through(
  bytes: Uint8Array,
  stream: CompressionStream | DecompressionStream,
  mostBytes = Number.POSITIVE_INFINITY,
): Promise<Uint8Array<ArrayBuffer>> {
  const body = new Response(new Uint8Array(bytes)).body;
  if (body === null) return new Uint8Array();
  const piped: ReadableStream<Uint8Array> = body.pipeThrough(stream as unknown as TransformStream);
  const reader = piped.getReader();
  const chunks: Uint8Array[] = [];
  let length = 0;
  for (let next = await reader.read(); next.value !== undefined; next = await reader.read()) {
    chunks.push(next.value);
    length += next.value.length;
    if (length <= mostBytes) continue;
    void reader.cancel().catch(() => undefined);
    throw new RangeError(`more than ${mostBytes} bytes`);
  }
  return new Uint8Array(await new Blob(chunks as Uint8Array<ArrayBuffer>[]).arrayBuffer());
}
