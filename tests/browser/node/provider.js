// An OpenID provider on a free loopback port. Its own pages would load a font from the internet, so these replace them.
import { once } from "node:events";
import { createServer } from "node:http";
import Provider from "oidc-provider";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
// The console is at 127.0.0.1, so that a sign-in crosses sites as it does in production.
const issuer = `http://localhost:${server.address().port}`;

const provider = new Provider(issuer, {
  clients: [{ client_id: "konfidence", client_secret: "dough", redirect_uris: [`${process.env.CONSOLE}/auth/callback`] }],
  pkce: { required: () => true },
  conformIdTokenClaims: false,
  claims: { email: ["email", "email_verified"], groups: ["groups"] },
  features: { devInteractions: { enabled: false } },
  renderError(context, error) {
    context.body = error;
  },
  findAccount(_, id) {
    const [name, ...groups] = id.split("+");
    return { accountId: id, claims: () => ({ sub: id, email: `${name}@bakery.example`, email_verified: true, groups }) };
  },
});

async function interact(request, response, user) {
  const { params } = await provider.interactionDetails(request, response);
  if (!user) {
    response.setHeader("Content-Type", "text/html");
    response.end('<link rel="icon" href="data:,"><form><input name="user"><button>Continue</button></form>');
    return;
  }
  const grant = new provider.Grant({ accountId: user, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  await provider.interactionFinished(request, response, { login: { accountId: user }, consent: { grantId: await grant.save() } });
}

const answer = provider.callback();
server.on("request", (request, response) => {
  const { pathname, searchParams } = new URL(request.url, issuer);
  return pathname.startsWith("/interaction/") ? interact(request, response, searchParams.get("user")) : answer(request, response);
});
console.log(`issuer: ${issuer}`);
