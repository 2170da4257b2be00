using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>
/// Issues JSON Web Tokens for nodes, like <c>JwtTicketBuilder</c> in Rust mosaik. This type is immutable and
/// thread-safe.
/// </summary>
public sealed record JwtIssuer
{
    private readonly JwtKey _key;
    private readonly (string Name, string Value)[] _claims = [];

    /// <summary>Creates an issuer whose tokens are valid for one hour by default.</summary>
    /// <param name="key">The signing key: a shared secret or a private key.</param>
    public JwtIssuer(JwtKey key)
    {
        ArgumentNullException.ThrowIfNull(key);
        _key = key;
    }

    /// <summary>The <c>iss</c> (issuer) claim. Null (the default) omits it.</summary>
    public string? Issuer { get; init; }

    /// <summary>
    /// The <c>sub</c> (subject) claim. Null (the default) uses the node's id, which prevents other nodes from using the
    /// token.
    /// </summary>
    public string? Subject { get; init; }

    /// <summary>The <c>aud</c> (audience) claim. Null (the default) omits it.</summary>
    public string? Audience { get; init; }

    /// <summary>
    /// The time from issuing a token until it expires (<c>exp</c>). The default is one hour. Null issues tokens that
    /// never expire, which validators reject by default.
    /// </summary>
    public TimeSpan? Lifetime
    {
        get;
        init
        {
            OptionCheck.Require(value is not { TotalSeconds: < 1 or > 4e9 }, nameof(Lifetime),
                "must be between one second and 100 years, or null");
            field = value;
        }
    } = TimeSpan.FromHours(1);

    /// <summary>The <c>nbf</c> (not before) claim. Null (the default) omits it.</summary>
    public DateTimeOffset? NotBefore { get; init; }

    /// <summary>The <c>jti</c> (token id) claim. Null (the default) omits it.</summary>
    public string? TokenId { get; init; }

    /// <summary>Additional application claims. The object is copied, and its numbers must be integers.</summary>
    public JsonObject Claims
    {
        get => CanonicalJson.ToObject(_claims);
        init => _claims = CanonicalJson.SerializeClaims(value, nameof(Claims));
    }

    /// <summary>The source of the current time. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Issues a token for a node and returns it as a ticket.</summary>
    /// <param name="node">The node that the token is for.</param>
    /// <returns>The ticket, for <see cref="NetworkDiscovery.AddTicket"/>.</returns>
    /// <exception cref="InvalidOperationException">The key cannot sign.</exception>
    public Ticket Issue(PeerId node) => new(Jwt.Class, Encoding.ASCII.GetBytes(IssueToken(node)));

    /// <summary>Issues a token for a node and returns it as a string, which you can pass to that node.</summary>
    /// <param name="node">The node that the token is for.</param>
    /// <returns>The token, for <see cref="Jwt.TicketOf"/>.</returns>
    /// <exception cref="InvalidOperationException">The key cannot sign.</exception>
    public string IssueToken(PeerId node)
    {
        var now = TimeProvider.GetUtcNow();
        var header = EncodePart([("alg", ToJsonString(_key.Algorithm)), ("typ", ToJsonString("JWT")), ("kid", ToJsonString(_key.Id))]);
        var claims = EncodePart(
        [
            ("iss", ToJsonString(Issuer)),
            ("sub", ToJsonString(Subject ?? node.ToString(null, CultureInfo.InvariantCulture))),
            ("aud", ToJsonString(Audience)),
            ("exp", ToNumericDate(now + Lifetime)), ("nbf", ToNumericDate(NotBefore)), ("iat", ToNumericDate(now)),
            ("jti", ToJsonString(TokenId)),
            .. _claims,
        ]);
        var signingInput = $"{header}.{claims}";
        return $"{signingInput}.{Base64Url.EncodeToString(_key.Sign(Encoding.ASCII.GetBytes(signingInput)))}";
    }

    private static string? ToJsonString(string? text) => text is null ? null : CanonicalJson.Serialize(text);

    private static string? ToNumericDate(DateTimeOffset? time) => time?.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);

    private static string EncodePart((string Name, string? Value)[] members) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(
        CanonicalJson.SerializeObject(members.Where(static m => m.Value is not null).Select(static m => (m.Name, m.Value!))))); // null values were filtered out
}
