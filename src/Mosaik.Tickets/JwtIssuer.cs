using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>Makes tokens for nodes, as Rust's <c>JwtTicketBuilder</c> does. Immutable and thread-safe.</summary>
public sealed record JwtIssuer
{
    private readonly JwtKey _key;
    private readonly (string Name, string Value)[] _claims = [];

    /// <summary>An issuer of tokens that last an hour.</summary>
    /// <param name="key">A secret, or a pair with its private half.</param>
    public JwtIssuer(JwtKey key)
    {
        ArgumentNullException.ThrowIfNull(key);
        _key = key;
    }

    /// <summary>The claim <c>iss</c>; by default none.</summary>
    public string? Issuer { get; init; }

    /// <summary>The claim <c>sub</c>; by default the id of the node, which is what keeps others from using its token.</summary>
    public string? Subject { get; init; }

    /// <summary>The claim <c>aud</c>; by default none.</summary>
    public string? Audience { get; init; }

    /// <summary>From issuing to <c>exp</c>; default an hour. Null = tokens never end, which validators refuse by default.</summary>
    public TimeSpan? Lifetime
    {
        get;
        init
        {
            OptionCheck.Require(value is not { TotalSeconds: < 1 or > 4e9 }, nameof(Lifetime), "must be from a second to a century, or null");
            field = value;
        }
    } = TimeSpan.FromHours(1);

    /// <summary>The claim <c>nbf</c>; by default none.</summary>
    public DateTimeOffset? NotBefore { get; init; }

    /// <summary>The claim <c>jti</c>; by default none.</summary>
    public string? TokenId { get; init; }

    /// <summary>Claims of the application; copied. Numbers are integers.</summary>
    public JsonObject Claims
    {
        get => CompactJson.ToObject(_claims);
        init => _claims = CompactJson.OfClaims(value, nameof(Claims));
    }

    /// <summary>The clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>A ticket that is good from now on.</summary>
    /// <param name="node">For whom.</param>
    /// <returns>The ticket, for <see cref="NetworkDiscovery.AddTicket"/>.</returns>
    /// <exception cref="InvalidOperationException">The key cannot sign.</exception>
    public Ticket Issue(PeerId node) => new(Jwt.Class, Encoding.ASCII.GetBytes(IssueToken(node)));

    /// <summary>The same as text, to be handed to the node.</summary>
    /// <param name="node">For whom.</param>
    /// <returns>The token, for <see cref="Jwt.TicketOf"/>.</returns>
    /// <exception cref="InvalidOperationException">The key cannot sign.</exception>
    public string IssueToken(PeerId node)
    {
        var now = TimeProvider.GetUtcNow();
        var header = Part([("alg", Text(_key.Algorithm)), ("typ", Text("JWT")), ("kid", Text(_key.Id))]);
        var claims = Part(
        [
            ("iss", Text(Issuer)), ("sub", Text(Subject ?? node.ToString(null, CultureInfo.InvariantCulture))), ("aud", Text(Audience)), ("exp", Time(now + Lifetime)),
            ("nbf", Time(NotBefore)), ("iat", Time(now)), ("jti", Text(TokenId)), .. _claims,
        ]);
        var signed = $"{header}.{claims}";
        return $"{signed}.{Base64Url.EncodeToString(_key.Sign(Encoding.ASCII.GetBytes(signed)))}";
    }

    private static string? Text(string? text) => text is null ? null : CompactJson.Of(text);

    private static string? Time(DateTimeOffset? time) => time?.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);

    private static string Part((string Name, string? Value)[] members) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(
        CompactJson.Object(members.Where(static m => m.Value is not null).Select(static m => (m.Name, m.Value!))))); // just filtered
}
