// An OpenID provider for sso_test.py. It has a new signing key at each start, and accepts any login.
// node oidc_provider.mjs MODULE PORT ALGORITHM CERTIFICATE KEY
import crypto from 'node:crypto';
import fs from 'node:fs';
import https from 'node:https';

const [module, port, alg, cert, key] = process.argv.slice(2);
const { default: Provider } = await import(module);
const ec = alg === 'ES256';
const { privateKey } = crypto.generateKeyPairSync(ec ? 'ec' : 'rsa', { namedCurve: 'P-256', modulusLength: 2048 });
const provider = new Provider(`https://127.0.0.1:${port}`, {
  jwks: { keys: [privateKey.export({ format: 'jwk' })] },
  clients: [{
    client_id: 'kubernetes',
    client_secret: 'secret',
    redirect_uris: ['http://127.0.0.1/done'],
    grant_types: ['authorization_code', 'refresh_token'],
    id_token_signed_response_alg: alg,
  }],
  pkce: { required: () => false },
  issueRefreshToken: () => true,
  claims: { openid: ['sub', 'email', 'email_verified', 'groups'] },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, email: `${sub}@example.test`, email_verified: sub !== 'unverified', groups: ['dev'] }),
  }),
}).callback();

const encode = (part) => Buffer.from(JSON.stringify(part)).toString('base64url');
let fetches = 0;
let hasDiscovery = true;
https.createServer({ cert: fs.readFileSync(cert), key: fs.readFileSync(key) }, (request, response) => {
  const url = new URL(request.url, 'https://127.0.0.1');
  if (url.pathname === '/toggle-discovery') return response.end(String(hasDiscovery = !hasDiscovery));
  if (url.pathname.startsWith('/.well-known/') && !hasDiscovery) return response.writeHead(503).end();
  if (url.pathname === '/jwks') fetches++;
  if (url.pathname === '/fetches') return response.end(String(fetches));
  if (url.pathname !== '/sign') return provider(request, response);
  // Tokens that a provider would not issue.
  const text = `${encode({ alg: url.searchParams.get('alg') || alg })}.${encode(JSON.parse(url.searchParams.get('claims')))}`;
  const signature = crypto.sign('sha256', Buffer.from(text), { key: privateKey, dsaEncoding: 'ieee-p1363' });
  response.end(`${text}.${signature.toString('base64url')}`);
}).listen(port, '127.0.0.1');
