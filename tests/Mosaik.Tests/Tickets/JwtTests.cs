using System.Security.Cryptography;
using System.Text;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Tickets;
using static Mosaik.Tests.Tickets.Tokens;

namespace Mosaik.Tests.Tickets;

/// <summary>Issuing and checking tokens.</summary>
public sealed class JwtTests
{
    private const string Good = "{'sub':'NODE','exp':@60}";

    private static readonly JwtKey Pair = JwtKey.EcdsaPrivate(Convert.FromHexString(Vectors.GetProperty("jwtKeys")[1].Text("privateKey")));

    private readonly JwtValidator _plain = new(Key) { TimeProvider = Clock() };

    [Fact]
    public void Keys_and_validators_have_the_ids_of_the_vectors()
    {
        var (keys, validators) = (Vectors.GetProperty("jwtKeys"), Vectors.GetProperty("jwtValidators"));
        Assert.Equal(Vectors.GetProperty("ticket").Text("class"), Jwt.Class.ToString());
        Assert.Equal(keys[0].Text("fingerprint"), Key.Fingerprint.ToString());
        Assert.Equal(keys[1].Text("publicKeyCompressed"), Convert.ToHexStringLower(Pair.PublicBytes.Span));
        JwtKey[] same = [Pair, JwtKey.EcdsaPublic(Pair.PublicBytes.Span), JwtKey.EcdsaPublic(Convert.FromHexString(keys[1].Text("publicKeyUncompressed")))];
        Assert.All(same, key => Assert.Equal(keys[1].Text("fingerprint"), key.Fingerprint.ToString()));
        JwtValidator[] made =
        [
            new(Key) { Issuers = ["mosaik.test.jwt.issuer"] },
            new(Key, Pair) { Issuers = ["mosaik.test.jwt.issuer"] },
            new(Key)
            {
                AllowNonExpiring = true, Issuers = ["a", "b"], Audiences = ["x"], Subject = "me", MaxLifetime = TimeSpan.FromHours(1),
                MaxAge = TimeSpan.FromMinutes(1), Claims = new() { ["role"] = "admin", ["level"] = 3 },
            },
        ];
        Assert.Equal(validators.EnumerateArray().Select(static v => v.Text("signature")), made.Select(static v => v.Signature.ToString()));
        Assert.NotEqual(made[0].Signature, (made[0] with { NodeClaim = "nonce" }).Signature);
    }

    [Fact]
    public void A_direct_call_does_not_accept_a_copied_token()
    {
        var copied = new JwtIssuer(Key) { Subject = "shop", TimeProvider = Clock() }.Issue(EntryOf("owner").Id);
        var validator = new JwtValidator(Key) { Subject = "shop", TimeProvider = Clock() };
        Assert.Contains("NodeClaim", Assert.Throws<MosaikConfigurationException>(() => validator.TryValidate(copied.Data.Span, Node, out _)).Message, StringComparison.Ordinal);
        Assert.True((validator with { AllowSharedTokens = true }).TryValidate(copied.Data.Span, Node, out _));
    }

    [Fact]
    public void Tokens_of_the_vectors_are_issued_and_accepted()
    {
        var (tokens, subject) = (Vectors.GetProperty("jwtTokens"), new string('2', 64));
        var issuer = new JwtIssuer(Key)
        {
            Issuer = "mosaik.test.jwt.issuer",
            Subject = subject,
            Lifetime = TimeSpan.FromSeconds(1_900_000_000 - Now),
            TimeProvider = Clock(),
        };
        Assert.Equal(tokens[0].Text("token"), issuer.IssueToken(Node.Id));
        Assert.Equal(tokens[0].Text("ticketId"), issuer.Issue(Node.Id).Id.ToString());
        var validator = new JwtValidator(Key, JwtKey.EcdsaPublic(Pair.PublicBytes.Span)) { Subject = subject, AllowSharedTokens = true, TimeProvider = Clock() };
        foreach (var token in tokens.EnumerateArray())
        {
            Assert.True(validator.TryValidate(Jwt.TicketOf(token.Text("token") + "\n").Data.Span, Node, out var end));
            Assert.Equal(1_900_000_000, end.Time?.ToUnixTimeSeconds());
        }
    }

    [Theory, Slow]
    [InlineData("HS384"), InlineData("HS512"), InlineData("ES256"), InlineData("ES384"), InlineData("ES512"), InlineData("EdDSA")]
    [InlineData("RS256"), InlineData("PS256")]
    public void Each_algorithm_signs_for_its_own_key_only(string algorithm)
    {
        var (signer, other) = (Make(1), Make(2));
        var checker = algorithm[..2] switch
        {
            "ES" => JwtKey.EcdsaPublic(signer.PublicBytes.Span),
            "Ed" => JwtKey.Ed25519Public(signer.PublicBytes.Span),
            _ => signer,
        };
        Assert.Equal((algorithm, signer.Fingerprint), (checker.Algorithm, checker.Fingerprint));
        var token = new JwtIssuer(signer).IssueToken(Node.Id);
        Assert.Null(new JwtValidator(other, checker).RejectionReason(token));
        Assert.Equal("is not signed by a key that this node trusts", new JwtValidator(other).RejectionReason(token));
        Assert.NotNull(new JwtValidator(checker).RejectionReason(token[..(token.LastIndexOf('.') + 21)]));
        if (checker != signer)
            Assert.Contains("private key", Assert.Throws<InvalidOperationException>(() => new JwtIssuer(checker).Issue(Node.Id)).Message);

        JwtKey Make(byte fill) => algorithm switch
        {
            "HS384" or "HS512" => JwtKey.Hmac(Bytes(64, fill), algorithm),
            "ES256" => JwtKey.EcdsaPrivate(Bytes(32, fill)),
            "ES384" => JwtKey.EcdsaPrivate(Bytes(48, fill)),
            "ES512" => JwtKey.EcdsaPrivate([0, .. Bytes(65, fill)]),
            "EdDSA" => JwtKey.Ed25519Private(Bytes(32, fill)),
            _ => JwtKey.From(new RsaSecurityKey(RSA.Create(2048)), algorithm),
        };
    }

    [Fact]
    public async Task Tokens_interoperate_with_JsonWebTokenHandler()
    {
        var (handler, key) = (new JsonWebTokenHandler(), new SymmetricSecurityKey(Secret));
        var ours = new JwtIssuer(Key) { Issuer = "shop", Audience = "orders", Claims = new() { ["näme"] = "a\"\n\u0001😀" } }.IssueToken(Node.Id);
        var result = await handler.ValidateTokenAsync(ours, new() { IssuerSigningKey = key, ValidIssuer = "shop", ValidAudience = "orders" });
        Assert.Equal("a\"\n\u0001😀", result.Claims["näme"]);
        var theirs = handler.CreateToken(new SecurityTokenDescriptor
        {
            Claims = new Dictionary<string, object>(StringComparer.Ordinal) { ["sub"] = Node.Id.ToString(), ["näme"] = "a\"\n\u0001😀" },
            SigningCredentials = new SigningCredentials(key, "HS256"),
        });
        Assert.Null(new JwtValidator(Key) { Claims = new() { ["näme"] = "a\"\n\u0001😀" } }.RejectionReason(theirs));
    }

    [Theory]
    [InlineData("{'sub':'NODE','exp':@1,'nbf':@0}", null)]
    [InlineData("{'sub':'NODE','exp':@0}", "expired at 2026-01-02 03:04:05Z")]
    [InlineData("{'sub':'NODE','exp':@60,'nbf':@1}", "is not valid before 2026-01-02 03:04:06Z")]
    [InlineData("{'sub':'NODE'}", "has no exp")]
    [InlineData("{'sub':'NODE','exp':1900000000.5}", null)]
    [InlineData("{'sub':'NODE','exp':1700000000.5}", "expired at 2023-11-14 22:13:20Z")]
    [InlineData("{'sub':'NODE','exp':300000000000.5}", "has a time")]
    [InlineData("{'sub':'NODE','exp':'1900000000'}", "has a time")]
    [InlineData("{'sub':'NODE','exp':@60,'iat':-1}", "has a time")]
    [InlineData("{'sub':'somebody\u009b','exp':@60}", "has sub \"somebody?\", but the id of the node that presents it is required")]
    [InlineData("{'exp':@60}", "has no sub")]
    [InlineData("{'sub':'somebody','sub':'NODE','exp':@60}", "is not a signed")]
    [InlineData("['NODE']", "is not a signed")]
    public void Subject_and_times_are_always_checked(string claims, string? reason) => AssertReason(reason, _plain.RejectionReason(Sign(claims)));

    [Theory]
    [InlineData("'iss':'b','aud':'x','iat':@-60,'exp':@3600,'r':{'b':[1,null],'a':true}", null)]
    [InlineData("'iss':'a','aud':['y','x'],'iat':@5,'exp':@9,'r':{ 'a':true, 'b':[1,null] }", null)]
    [InlineData("'iss':'c','aud':'x','iat':@0,'exp':@9", "has iss \"c\", but a or b is required")]
    [InlineData("'aud':'x','iat':@0,'exp':@9", "has no iss")]
    [InlineData("'iss':'a','aud':['y'],'iat':@0,'exp':@9", "has aud [\"y\"], but x is required")]
    [InlineData("'iss':'a','aud':'x','iat':@0,'exp':@3601", "is valid until")]
    [InlineData("'iss':'a','aud':'x','iat':@-61,'exp':@9", "was issued at")]
    [InlineData("'iss':'a','aud':'x','exp':@9", "has no iat")]
    [InlineData("'iss':'a','aud':'x','iat':@0,'exp':@9", "has no r,")]
    [InlineData("'iss':'a','aud':'x','iat':@0,'exp':@9,'r':{'b':['1',null],'a':true}", "has r {")]
    public void Each_setting_refuses_for_its_own_reason(string claims, string? reason)
    {
        var strict = _plain with
        {
            Issuers = ["a", "b"],
            Audiences = ["x"],
            MaxLifetime = TimeSpan.FromHours(1),
            MaxAge = TimeSpan.FromMinutes(1),
            Claims = new() { ["r"] = System.Text.Json.Nodes.JsonNode.Parse("""{"a":true,"b":[1,null]}""") },
        };
        AssertReason(reason, strict.RejectionReason(Sign($"{{'sub':'NODE',{claims}}}")));
    }

    [Fact]
    public void A_token_is_valid_until_it_expires_or_exceeds_MaxAge()
    {
        Assert.Equal(Expiration.Never, ExpirationOf(_plain with { AllowNonExpiring = true }, "{'sub':'NODE'}"));
        Assert.Equal(Now + 51, ExpirationOf(_plain with { MaxAge = TimeSpan.FromMinutes(1) }, "{'sub':'NODE','iat':@-10,'exp':@999}").Time?.ToUnixTimeSeconds());

        static Expiration ExpirationOf(JwtValidator validator, string claims)
        {
            Assert.True(validator.TryValidate(Encoding.ASCII.GetBytes(Sign(claims)), Node, out var end));
            return end;
        }
    }

    [Fact]
    public void A_copied_token_is_of_no_use_to_another_node()
    {
        var thief = EntryOf("thief");
        Assert.NotNull(_plain.RejectionReason(Sign(Good), thief));
        var personal = _plain with { NodeClaim = "nonce", AcceptIf = static token => token.Subject == "ada" };
        var token = Sign("{'sub':'ada','nonce':'NODE','exp':@60}");
        Assert.Null(personal.RejectionReason(token));
        AssertReason("has nonce", personal.RejectionReason(token, thief));
        AssertReason("has nonce", (personal with { Subject = "ada" }).RejectionReason(token, thief));
        AssertReason("has claims that", personal.RejectionReason(Sign("{'sub':'bob','nonce':'NODE','exp':@60}")));
    }

    [Fact]
    public void The_header_does_not_choose_how_a_token_is_checked()
    {
        var claims = Sign(Good).Split('.')[1];
        Assert.NotNull(_plain.RejectionReason($"{Part("{'alg':'none'}")}.{claims}."));
        AssertReason("is not signed with HS256", _plain.RejectionReason(Sign(Good, "{'alg':'none'}")));
        AssertReason("has an unsupported critical extension", _plain.RejectionReason(Sign(Good, "{'alg':'HS256','crit':['b64']}")));
        var asSecret = new JwtIssuer(JwtKey.Hmac(Pair.PublicBytes.Span)).IssueToken(Node.Id);
        AssertReason("is not signed with ES256", new JwtValidator(Pair).RejectionReason(asSecret));
    }

    [Fact]
    public void Any_change_to_the_encoding_of_a_token_is_rejected()
    {
        var token = Sign(Good);
        Assert.Null(_plain.RejectionReason(token));
        foreach (var wrong in new[] { token + "=", " " + token, token + ".", token[..^1] + (char)(token[^1] + 1), "", ".." })
            Assert.NotNull(_plain.RejectionReason(wrong));
        foreach (var header in new[] { "{'alg':7}", "{'alg':'HS256','kid':{}}", "{'alg':'\\ud800'}", "[]", "{" })
            Assert.NotNull(_plain.RejectionReason($"{Part(header)}.{Part("{'iss':'\\ud800'}")}.AAAA"));
        var random = new Random(7);
        for (var i = 0; i < 3000; i++)
        {
            var changed = token.ToCharArray();
            changed[random.Next(changed.Length)] = "AQgw09-_.eyJ"[random.Next(12)];
            Assert.Equal(new string(changed) == token, _plain.TryValidate(Encoding.ASCII.GetBytes(changed), Node, out _));
        }
    }

    [Fact]
    public void Invalid_keys_and_options_are_rejected_at_construction()
    {
        Assert.Contains("too short", Assert.Throws<ArgumentException>(() => JwtKey.Hmac("password"u8)).Message);
        Assert.Throws<ArgumentException>(() => JwtKey.Hmac(Secret, "HS512"));
        Assert.Throws<ArgumentException>(() => JwtKey.Hmac(Secret, "none"));
        Assert.Throws<ArgumentException>(() => JwtKey.Hmac(Secret, "ES256"));
        Assert.Throws<ArgumentException>(() => JwtKey.EcdsaPublic([2, .. Bytes(32, 0xff)]));
        Assert.Throws<ArgumentException>(() => JwtKey.EcdsaPrivate(new byte[32]));
        Assert.Throws<ArgumentException>(() => JwtKey.Ed25519Public([1, .. new byte[31]]));
        Assert.Throws<FormatException>(() => Jwt.TicketOf("Bearer " + Sign(Good)));
        Assert.Throws<MosaikConfigurationException>(() => new JwtValidator());
        Assert.Contains("exp", Assert.Throws<MosaikConfigurationException>(() => _plain with { Claims = new() { ["exp"] = 1 } }).Message);
        Assert.Throws<MosaikConfigurationException>(() => new JwtIssuer(Key) { Claims = new() { ["share"] = 0.5 } });
        Assert.Throws<MosaikConfigurationException>(() => new JwtIssuer(Key) { Lifetime = TimeSpan.Zero });
    }

    private static byte[] Bytes(int count, byte fill) => [.. Enumerable.Repeat(fill, count)];

    private static void AssertReason(string? expected, string? reason)
    {
        if (expected is null)
            Assert.Null(reason);
        else
            Assert.StartsWith(expected, reason);
    }
}
