// Takes the place of http-client.ts on Cloudflare Workers, where the platform keeps the connections.

export function sharedFetch(url: string | URL, init?: RequestInit): Promise<Response> {
  return fetch(url, { ...init, redirect: "manual" });
}
