export interface HttpRequest {
  method: string;
  headers: Record<string, string>;
  body?: Uint8Array | undefined;
  signal: AbortSignal;
}

export interface HttpResponse {
  status: number;
  header(name: string): string | undefined;
  /** Resolves to the next part of the body, or to undefined at its end. */
  read(): Promise<Uint8Array | undefined>;
}

/** The parts of the client that differ between Node and browsers. */
export interface Platform {
  /** Sends one request, without following redirects. Aborting the signal closes the connection. */
  send(url: string, request: HttpRequest): Promise<HttpResponse>;
  close?(): void;
}

/** The request has certainly not reached a member. `permanent` means that a retry would fail in the same way. */
export class NotSent extends Error {
  constructor(
    cause: Error,
    readonly permanent: boolean,
  ) {
    super(cause.message, { cause });
  }
}

/** Uses fetch, which does not reveal whether a failed request was sent. */
export const webPlatform: Platform = {
  async send(url, request) {
    const body = request.body ? new Uint8Array(request.body) : null;
    const response = await fetch(url, { ...request, body, redirect: "error", cache: "no-store" });
    const reader = response.body?.getReader();
    return {
      status: response.status,
      header: (name) => response.headers.get(name) ?? undefined,
      read: async () => (await reader?.read())?.value,
    };
  },
};
