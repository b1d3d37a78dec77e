// The URL of a bucket that serves as a witness: `s3://BUCKET/PATH?endpoint=URL&region=NAME&addressing=virtual`.

export interface BucketAddress {
  readonly bucket: string;
  /** Empty, or it ends with `/`. */
  readonly prefix: string;
  /** Undefined: Amazon S3. */
  readonly endpoint: URL | undefined;
  readonly region: string;
  /** The name of the bucket is a part of the host name, and not of the path. */
  readonly isVirtual: boolean;
}

export const REGION: RegExp = /^[\w-]{1,63}$/;
/** Amazon S3 answers here with the region of a bucket, and most other servers accept this name. */
const DEFAULT_REGION = "us-east-1";
const OPTIONS = new Set(["endpoint", "region", "addressing"]);
const FORM = /^s3:\/\/([A-Za-z0-9][\w.-]{1,254})(?:\/([^?#]*))?(?:\?([^#]*))?$/;
/** Servers differ in how they sign other characters. */
const SEGMENT = /^(?!\.\.?$)[\w.=-]+$/;

export function isBucketUrl(url: string): boolean {
  return url.startsWith("s3://");
}

/** Returns the address, or a sentence that says what is wrong with the URL. The sentence repeats nothing of it, because it may hold a secret. */
export function parseBucketUrl(url: string): BucketAddress | string {
  const [, bucket, path = "", query = ""] = FORM.exec(url) ?? [];
  if (bucket === undefined) return "write a bucket as s3://BUCKET/PATH, without a key";
  const segments = path.split("/").filter((segment) => segment !== "");
  if (!segments.every((segment) => SEGMENT.test(segment)))
    return "write the path in the bucket with letters, digits and _ . = - /";
  const options = new URLSearchParams(query);
  if (![...options.keys()].every((name) => OPTIONS.has(name)))
    return "the options of a bucket are endpoint, region and addressing";
  const { endpoint, region = DEFAULT_REGION, addressing } = Object.fromEntries(options);
  if (endpoint !== undefined && !(/^https?:\/\/[^/@?#]+\/?$/.test(endpoint) && URL.canParse(endpoint)))
    return "write the endpoint as https://HOST or http://HOST:PORT, without the bucket";
  if (!REGION.test(region)) return "write the region as a name such as eu-central-1";
  if (addressing !== undefined && addressing !== "virtual" && addressing !== "path")
    return "addressing must be virtual or path";
  // Amazon's certificates do not cover a name with further dots.
  const isVirtualAtAmazon = endpoint === undefined && /^[a-z0-9-]+$/.test(bucket);
  return {
    bucket,
    prefix: segments.map((segment) => `${segment}/`).join(""),
    endpoint: endpoint === undefined ? undefined : new URL(endpoint),
    region,
    isVirtual: addressing === undefined ? isVirtualAtAmazon : addressing === "virtual",
  };
}

export function objectUrl(
  { bucket, prefix, endpoint, region, isVirtual }: BucketAddress,
  name: string,
): string {
  const { protocol, host } = endpoint ?? new URL(`https://s3.${region}.amazonaws.com`);
  return `${protocol}//${isVirtual ? `${bucket}.${host}` : `${host}/${bucket}`}/${prefix}${name}`;
}

/** For people. It is the same for all ways to write one address. */
export function bucketName({ bucket, prefix, endpoint }: BucketAddress): string {
  const name = `s3://${bucket}/${prefix}`.slice(0, -1);
  return endpoint === undefined ? name : `${name} at ${endpoint.host}`;
}
