using System.Globalization;
using System.Text.Json.Nodes;
using Microsoft.IdentityModel.JsonWebTokens;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>Lets in nodes that have a token which one of some keys has signed for them. Immutable and thread-safe.</summary>
/// <remarks>
/// All settings but <see cref="AcceptIf"/> and the clock enter the ids of groups, lists in their order, as those of Rust's <c>Jwt</c> do.
/// Each node judges by its own clock, in whole seconds and without leeway.
/// </remarks>
public sealed record JwtValidator : ITicketValidator
{
    private const int MostQuoted = 80;

    private readonly JwtKey[] _keys = [];
    private readonly IdentityProvider? _provider;
    private readonly (string Name, string Value)[] _claims = [];

    /// <summary>A validator with keys of its own.</summary>
    /// <param name="keys">One or more; a token is signed by any of them.</param>
    public JwtValidator(params IReadOnlyList<JwtKey> keys)
    {
        OptionCheck.NoNulls(keys);
        OptionCheck.Require(keys.Count > 0, nameof(keys), "is empty; name a key that tokens are signed with");
        _keys = [.. keys];
    }

    /// <summary>A validator with the keys that a provider has at the time. Its issuer enters the ids of groups, its keys do not.</summary>
    /// <param name="provider">The provider, which is the one of <see cref="Issuers"/> too.</param>
    public JwtValidator(IdentityProvider provider)
    {
        ArgumentNullException.ThrowIfNull(provider);
        _provider = provider;
        Issuers = [provider.Issuer];
    }

    /// <summary>If there are any, <c>iss</c> must be one of them.</summary>
    public IReadOnlyList<string> Issuers { get; init => field = Copy(value, nameof(Issuers)); } = [];

    /// <summary>If there are any, <c>aud</c> must name one of them.</summary>
    public IReadOnlyList<string> Audiences { get; init => field = Copy(value, nameof(Audiences)); } = [];

    /// <summary>
    /// What <c>sub</c> must be instead of the node's id. Without <see cref="NodeClaim"/> <b>any node can copy such a token</b> from the
    /// entry of another one, and is let in.
    /// </summary>
    public string? Subject { get; init; }

    /// <summary>
    /// The claim that has the node's id where <c>sub</c> names a person or a service, such as <c>nonce</c> or <c>aud</c>. Rust nodes
    /// do not know this setting.
    /// </summary>
    public string? NodeClaim { get; init; }

    /// <summary>Claims that a token must have with exactly these values; copied. Numbers are integers.</summary>
    public JsonObject Claims
    {
        get => CompactJson.ToObject(_claims);
        init => _claims = CompactJson.OfClaims(value, nameof(Claims));
    }

    /// <summary>Whether tokens without <c>exp</c> are accepted; by default not.</summary>
    public bool AllowNonExpiring { get; init; }

    /// <summary>Refuses tokens that have longer to live than this; by default none.</summary>
    public TimeSpan? MaxLifetime { get; init => field = Seconds(value, nameof(MaxLifetime)); }

    /// <summary>Refuses tokens whose <c>iat</c> is missing or longer ago than this; by default none.</summary>
    public TimeSpan? MaxAge { get; init => field = Seconds(value, nameof(MaxAge)); }

    /// <summary>A last rule for tokens that have passed all others, such as a role in a list. Quick and thread-safe.</summary>
    public Func<JsonWebToken, bool>? AcceptIf { get; init; }

    /// <summary>The clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <inheritdoc/>
    public TicketClass Class => Jwt.Class;

    /// <inheritdoc/>
    public UniqueId Signature
    {
        get
        {
            UniqueId id = Class;
            foreach (var key in _keys)
                id = id.Derive(key.Algorithm).Derive(key.Fingerprint);
            if (_provider is not null)
                id = id.Derive("provider").Derive(_provider.Issuer);
            id = id.Derive([AllowNonExpiring ? (byte)1 : (byte)0])
                .Derive(string.Join(',', Issuers)).Derive(string.Join(',', Audiences)).Derive(Subject ?? "")
                .DeriveSeconds(MaxLifetime).DeriveSeconds(MaxAge);
            foreach (var (name, value) in _claims)
                id = id.Derive(name).Derive(value);
            return NodeClaim is null ? id : id.Derive("node claim").Derive(NodeClaim);
        }
    }

    /// <inheritdoc/>
    public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration) =>
        Check(ticket, peer, out expiration) is null;

    /// <inheritdoc/>
    public string? Explain(ReadOnlySpan<byte> ticket, PeerEntry peer) => Check(ticket, peer, out _);

    private static string[] Copy(IReadOnlyList<string> texts, string property)
    {
        OptionCheck.NoNulls(texts, property);
        return [.. texts];
    }

    private static TimeSpan? Seconds(TimeSpan? time, string property)
    {
        OptionCheck.Require(time is not { TotalSeconds: < 1 }, property, "must be a second or more, or null");
        return time - TimeSpan.FromTicks(time?.Ticks % TimeSpan.TicksPerSecond ?? 0);
    }

    /// <summary>A claim for a message: short, and without what a terminal would obey.</summary>
    private static string Quote(SignedToken token, string name) => token.Claims.TryGetProperty(name, out var value)
        ? $"{name} {string.Concat(value.GetRawText().Take(MostQuoted).Select(static c => c is >= ' ' and <= '~' ? c : '?'))}"
        : $"no {name}";

    private static string Say(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    /// <returns>What is wrong with it; null if nothing is.</returns>
    private string? Check(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(peer);
        expiration = default;
        if (!SignedToken.TryRead(ticket, out var token))
            return "is no signed JSON Web Token";
        return CheckSignature(token) ?? CheckNames(token, peer.Id.ToString(null, CultureInfo.InvariantCulture)) ?? CheckTimes(token, out expiration) ?? CheckClaims(token);
    }

    private string? CheckSignature(SignedToken token)
    {
        // RFC 7515 §4.1.11: what a token calls critical has to be understood, and no such extension is.
        if (token.Token.TryGetHeaderValue<object>("crit", out _))
            return "has an extension in its header that is not known here";
        var (algorithm, id) = (token.Token.Alg, token.Token.Kid);
        var keys = _provider?.Keys ?? _keys;
        var fitting = keys.Where(key => key.Algorithm == algorithm).ToList();
        if (fitting.Exists(key => (key.Id is null || id.Length == 0 || key.Id == id) && key.HasSigned(token)))
            return null;
        if (_provider is not null && token.Text("iss") == _provider.Issuer)
            _provider.RefreshSoon(); // it may have a new key
        return fitting.Count == 0
            ? $"is not signed with {string.Join(" or ", keys.Select(static key => key.Algorithm).Distinct(StringComparer.Ordinal))}"
            : "is not signed by a key that is trusted here";
    }

    private string? CheckNames(SignedToken token, string node)
    {
        if (Issuers.Count > 0 && !Issuers.Contains(token.Text("iss"), StringComparer.Ordinal))
            return $"has {Quote(token, "iss")}, and {string.Join(" or ", Issuers)} is wanted";
        if (Subject is not null && token.Text("sub") != Subject)
            return $"has {Quote(token, "sub")}, and another subject is wanted";
        if (NodeClaim is not null ? !token.Names(NodeClaim, node) : Subject is null && token.Text("sub") != node)
            return $"has {Quote(token, NodeClaim ?? "sub")}, where the id of its node is wanted";
        return Audiences.Count > 0 && !Audiences.Any(audience => token.Names("aud", audience))
            ? $"has {Quote(token, "aud")}, and {string.Join(" or ", Audiences)} is wanted"
            : null;
    }

    private string? CheckTimes(SignedToken token, out Expiration expiration)
    {
        expiration = default;
        if (!token.TryGetTime("nbf", out var begin) || !token.TryGetTime("exp", out var end) || !token.TryGetTime("iat", out var issued))
            return "has a time that is no whole number of seconds since 1970";
        var now = DateTimeOffset.FromUnixTimeSeconds(TimeProvider.GetUtcNow().ToUnixTimeSeconds());
        if (begin > now)
            return Say($"is good from {begin:u} on, and it is {now:u} here");
        if (end is null && !AllowNonExpiring)
            return "has no exp, and one that ends is wanted";
        if (end <= now)
            return Say($"has expired at {end:u}, and it is {now:u} here");
        if (end - now > MaxLifetime)
            return Say($"lasts until {end:u}, which is longer than the {MaxLifetime} that are allowed");
        if (MaxAge is not null && issued is null)
            return "has no iat, and its age is limited";
        if (now - issued > MaxAge)
            return Say($"was issued at {issued:u}, which is longer ago than the {MaxAge} that are allowed");

        // A link ends when its token has grown too old, without waiting for the next entry of its peer.
        if (MaxAge is { } age && issued is { } start && age < (end ?? DateTimeOffset.MaxValue) - start - TimeSpan.FromSeconds(1))
            end = start + age + TimeSpan.FromSeconds(1);
        expiration = end is { } time ? Expiration.At(time) : Expiration.Never;
        return null;
    }

    private string? CheckClaims(SignedToken token)
    {
        foreach (var (name, wanted) in _claims)
        {
            if (!token.Claims.TryGetProperty(name, out var value) || CompactJson.Of(value) != wanted)
                return $"has {Quote(token, name)}, and another value is wanted";
        }

        return AcceptIf?.Invoke(token.Token) == false ? "has claims that the rule of the application refuses" : null;
    }
}
