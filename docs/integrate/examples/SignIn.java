// Signs a user in with the Nimbus OAuth 2.0 SDK. pom.xml lists the dependencies:
//   mvn dependency:copy-dependencies -DoutputDirectory=libraries
//   java -cp 'libraries/*' SignIn.java

import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.oauth2.sdk.*;
import com.nimbusds.oauth2.sdk.auth.*;
import com.nimbusds.oauth2.sdk.id.*;
import com.nimbusds.oauth2.sdk.pkce.*;
import com.nimbusds.openid.connect.sdk.*;
import com.nimbusds.openid.connect.sdk.claims.UserInfo;
import com.nimbusds.openid.connect.sdk.op.OIDCProviderMetadata;
import com.nimbusds.openid.connect.sdk.validators.IDTokenValidator;
import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.concurrent.SynchronousQueue;

class SignIn {
    public static void main(String[] arguments) throws Exception {
        var symbolon = OIDCProviderMetadata.resolve(new Issuer(System.getenv("ISSUER")));
        var id = new ClientID(System.getenv("CLIENT_ID"));
        var secret = new ClientSecretBasic(id, new Secret(System.getenv("CLIENT_SECRET")));

        // The redirect URI.
        var answers = new SynchronousQueue<URI>();
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/back", exchange -> {
            exchange.sendResponseHeaders(204, -1);
            exchange.close();
            answers.offer(exchange.getRequestURI());
        });
        server.start();
        var back = URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/back");

        var state = new State();
        var nonce = new Nonce();
        var verifier = new CodeVerifier();
        var request = new AuthenticationRequest.Builder(ResponseType.CODE, new Scope("openid", "profile"), id, back)
            .endpointURI(symbolon.getAuthorizationEndpointURI())
            .state(state).nonce(nonce).codeChallenge(verifier, CodeChallengeMethod.S256).build();
        System.out.println("Open " + request.toURI());

        var answer = AuthenticationResponseParser.parse(back.resolve(answers.take()));
        server.stop(0);
        if (!state.equals(answer.getState())) throw new Exception("the state does not match");
        if (!answer.indicatesSuccess()) throw new Exception("" + answer.toErrorResponse().getErrorObject());

        var code = new AuthorizationCodeGrant(answer.toSuccessResponse().getAuthorizationCode(), back, verifier);
        var tokens = ask(symbolon, secret, code);
        var keys = symbolon.getJWKSetURI().toURL();
        var who = new IDTokenValidator(symbolon.getIssuer(), id, JWSAlgorithm.ES256, keys)
            .validate(tokens.getOIDCTokens().getIDToken(), nonce);

        var token = tokens.getTokens().getAccessToken();
        var info = new UserInfoRequest(symbolon.getUserInfoEndpointURI(), token).toHTTPRequest().send();
        UserInfo person = UserInfoResponse.parse(info).toSuccessResponse().getUserInfo();
        if (!person.getSubject().equals(who.getSubject())) throw new Exception("the userinfo subject does not match the ID token");
        System.out.println("Hello " + person.getPreferredUsername());

        tokens = ask(symbolon, secret, new RefreshTokenGrant(tokens.getTokens().getRefreshToken()));
        System.out.println("Refreshed");

        token = tokens.getTokens().getAccessToken();
        var end = new TokenRevocationRequest(symbolon.getRevocationEndpointURI(), secret, token);
        if (!end.toHTTPRequest().send().indicatesSuccess()) throw new Exception("not revoked");
        System.out.println("Signed out");
    }

    static OIDCTokenResponse ask(OIDCProviderMetadata symbolon, ClientAuthentication secret, AuthorizationGrant grant)
        throws Exception {
        var request = new TokenRequest.Builder(symbolon.getTokenEndpointURI(), secret, grant).build();
        var response = OIDCTokenResponseParser.parse(request.toHTTPRequest().send());
        if (!response.indicatesSuccess()) throw new Exception("" + response.toErrorResponse().getErrorObject());
        return (OIDCTokenResponse) response.toSuccessResponse();
    }
}
