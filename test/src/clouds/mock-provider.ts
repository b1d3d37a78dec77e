// The HTTP server of each mocked cloud provider. It listens on 127.0.0.1, records requests, and fails when a test asks for it.
import { listen } from "@systole/sdk/functions/node";

export interface MockProvider {
  readonly url: string;
  /** Every request, for example `POST /floating_ips/1/actions/assign`. */
  readonly asked: string[];
  /** How long a client must wait after a refusal because of too many requests. */
  readonly waitMs: number;
  /** So many of the next requests are refused because of too many requests. */
  tooMany: number;
  /** So many of the next changes are made, but answered with an error, as if the answer was lost. */
  losses: number;
  /** Answers as the server does. */
  fetch(request: Request): Promise<Response>;
  close(): Promise<void>;
}

interface MockProviderInit {
  answer(request: Request): Promise<Response>;
  /** The provider's refusal of too many requests. */
  tooMany(): Response;
  readonly waitMs: number;
  /** The name of a request in `asked`. Default: method and path. */
  readonly nameOf?: (request: Request) => Promise<string>;
}

export async function openMockProvider(init: MockProviderInit): Promise<MockProvider> {
  const nameOf = init.nameOf ?? (async ({ method, url }) => `${method} ${new URL(url).pathname}`);
  const fetch = async (request: Request): Promise<Response> => {
    const name = await nameOf(request.clone());
    provider.asked.push(name);
    if (provider.tooMany > 0) {
      provider.tooMany -= 1;
      return init.tooMany();
    }
    const response = await init.answer(request);
    if (provider.losses <= 0 || /^(GET|Describe)/.test(name)) return response;
    provider.losses -= 1;
    return new Response("bad gateway", { status: 502 });
  };
  const listening = await listen({ fetch }, { port: 0 });
  const provider: MockProvider = {
    url: listening.url,
    asked: [],
    waitMs: init.waitMs,
    tooMany: 0,
    losses: 0,
    fetch,
    close: () => listening.close(),
  };
  return provider;
}
