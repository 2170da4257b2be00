using System.Globalization;
using System.Text.Json.Nodes;
using Microsoft.IdentityModel.JsonWebTokens;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>
/// Admits nodes that present a JSON Web Token issued for them and signed with a trusted key. This type is immutable and
/// thread-safe.
/// </summary>
/// <remarks>
/// If a group uses this validator, the validator's settings are hashed into the group id, as in Rust mosaik. Changing a setting, or even
/// reordering a list, therefore creates a different group. The exceptions are <see cref="AcceptIf"/>, <see cref="AllowSharedTokens"/> and
/// <see cref="TimeProvider"/>. Each node validates time claims against its own clock, in whole seconds and with no allowance for clock
/// skew.
/// </remarks>
public sealed record JwtValidator : ITicketValidator, ITicketWarningSource
{
    private const int MaxQuotedLength = 80;

    private readonly JwtKey[] _keys = [];
    private readonly IdentityProvider? _provider;
    private readonly (string Name, string Value)[] _claims = [];

    /// <summary>Creates a validator with a fixed set of keys.</summary>
    /// <param name="keys">One or more keys. A token may be signed with any of them.</param>
    public JwtValidator(params IReadOnlyList<JwtKey> keys)
    {
        OptionCheck.RequireNoNulls(keys);
        OptionCheck.Require(keys.Count > 0, nameof(keys), "must contain at least one key to verify tokens with");
        _keys = [.. keys];
    }

    /// <summary>
    /// Creates a validator that uses the current keys of an identity provider. Group ids depend on the provider's issuer but not on its
    /// keys, so key rotation does not change them.
    /// </summary>
    /// <param name="provider">The identity provider. Its issuer becomes the only item in <see cref="Issuers"/>.</param>
    public JwtValidator(IdentityProvider provider)
    {
        ArgumentNullException.ThrowIfNull(provider);
        _provider = provider;
        Issuers = [provider.Issuer];
    }

    /// <summary>The accepted values of the <c>iss</c> claim. An empty list accepts any issuer.</summary>
    public IReadOnlyList<string> Issuers { get; init => field = ValidateAndCopy(value, nameof(Issuers)); } = [];

    /// <summary>
    /// The accepted audiences. The <c>aud</c> claim must contain one of them. An empty list (the default) accepts any
    /// audience.
    /// </summary>
    public IReadOnlyList<string> Audiences { get; init => field = ValidateAndCopy(value, nameof(Audiences)); } = [];

    /// <summary>
    /// The required value of the <c>sub</c> claim. Null (the default) requires the node's id, unless
    /// <see cref="NodeClaim"/> is set. Without <see cref="NodeClaim"/>, any node could copy the token from another node's peer
    /// entry, so the validator then throws unless <see cref="AllowSharedTokens"/> is set.
    /// </summary>
    public string? Subject { get; init; }

    /// <summary>
    /// The name of the claim that contains the node's id, such as <c>nonce</c> or <c>aud</c>, for tokens whose
    /// <c>sub</c> identifies a user or a service. The default is null. Rust nodes do not support this option.
    /// </summary>
    public string? NodeClaim { get; init; }

    /// <summary>
    /// Whether <see cref="Subject"/> may be set without <see cref="NodeClaim"/>. That configuration admits <b>any node that copies a valid
    /// token</b>. The default is false, so that it throws <see cref="MosaikConfigurationException"/>.
    /// </summary>
    public bool AllowSharedTokens { get; init; }

    /// <summary>
    /// The claims that a token must contain, with exactly these values. The object is copied, and its numbers must be
    /// integers.
    /// </summary>
    public JsonObject Claims
    {
        get => CanonicalJson.ToObject(_claims);
        init => _claims = CanonicalJson.SerializeClaims(value, nameof(Claims));
    }

    /// <summary>Whether tokens without an <c>exp</c> claim are accepted. The default is false.</summary>
    public bool AllowNonExpiring { get; init; }

    /// <summary>
    /// The maximum remaining lifetime of a token. Tokens that expire later are rejected. Null (the default) means no
    /// limit.
    /// </summary>
    public TimeSpan? MaxLifetime { get; init => field = ValidateAndTruncateToSeconds(value, nameof(MaxLifetime)); }

    /// <summary>
    /// The maximum age of a token. Tokens whose <c>iat</c> claim is older or missing are rejected. Null (the default)
    /// means no limit.
    /// </summary>
    public TimeSpan? MaxAge { get; init => field = ValidateAndTruncateToSeconds(value, nameof(MaxAge)); }

    /// <summary>
    /// An optional custom check that runs after all other checks have passed, for example to require a role claim. The callback must be
    /// fast and thread-safe.
    /// </summary>
    public Func<JsonWebToken, bool>? AcceptIf { get; init; }

    /// <summary>The source of the current time. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    string? ITicketWarningSource.Warning => Subject is null || NodeClaim is not null || AllowSharedTokens ? null
        : "JwtValidator.Subject is set without NodeClaim, so any node can copy a token from a peer entry and be admitted. Set NodeClaim to the "
            + "claim that contains the node's id, or set AllowSharedTokens to accept this.";

    /// <inheritdoc/>
    public TicketClass Class => Jwt.Class;

    /// <inheritdoc/>
    public UniqueId Signature
    {
        get
        {
            // This is a fingerprint of the settings, not a cryptographic signature. Each Derive hashes one more value into the id.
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
        GetRejectionReason(ticket, peer, out expiration) is null;

    /// <inheritdoc/>
    public string? Explain(ReadOnlySpan<byte> ticket, PeerEntry peer) => GetRejectionReason(ticket, peer, out _);

    private static string[] ValidateAndCopy(IReadOnlyList<string> values, string property)
    {
        OptionCheck.RequireNoNulls(values, property);
        return [.. values];
    }

    private static TimeSpan? ValidateAndTruncateToSeconds(TimeSpan? time, string property)
    {
        OptionCheck.Require(time is not { TotalSeconds: < 1 }, property, "must be at least one second, or null");
        return time is { } value ? TimeSpan.FromSeconds(value.Ticks / TimeSpan.TicksPerSecond) : null;
    }

    /// <summary>Formats a claim for an error message, truncated and restricted to printable ASCII.</summary>
    private static string FormatClaim(SignedToken token, string name) => token.Claims.TryGetProperty(name, out var value)
        ? $"{name} {string.Concat(value.GetRawText().Take(MaxQuotedLength).Select(static c => c is >= ' ' and <= '~' ? c : '?'))}"
        : $"no {name}";

    /// <returns>The reason for the rejection, or null if the token is valid.</returns>
    private string? GetRejectionReason(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(peer);

        // An access rule or another validator can call this one, where the node cannot refuse it in advance.
        TicketWarnings.ThrowIfUnsafe([this]);
        expiration = default;
        if (!SignedToken.TryRead(ticket, out var token))
            return "is not a signed JSON Web Token";
        return CheckSignature(token)
            ?? CheckIdentityClaims(token, peer.Id.ToString(null, CultureInfo.InvariantCulture))
            ?? CheckTimes(token, out expiration)
            ?? CheckClaims(token);
    }

    private string? CheckSignature(SignedToken token)
    {
        // RFC 7515 §4.1.11 requires rejecting unsupported critical extensions, and none are supported.
        if (token.Token.TryGetHeaderValue<object>("crit", out _))
            return "has an unsupported critical extension (crit) in its header";
        var (algorithm, id) = (token.Token.Alg, token.Token.Kid);
        var keys = _provider?.Keys ?? _keys;
        var candidates = keys.Where(key => key.Algorithm == algorithm).ToList();
        if (candidates.Exists(key => (key.Id is null || id.Length == 0 || key.Id == id) && key.VerifySignature(token)))
            return null;
        if (_provider is not null && token.GetString("iss") == _provider.Issuer)
            _provider.RequestRefresh(); // the provider may have rotated its keys
        return candidates.Count == 0
            ? $"is not signed with {string.Join(" or ", keys.Select(static key => key.Algorithm).Distinct(StringComparer.Ordinal))}"
            : "is not signed by a key that this node trusts";
    }

    private string? CheckIdentityClaims(SignedToken token, string node)
    {
        if (Issuers.Count > 0 && !Issuers.Contains(token.GetString("iss"), StringComparer.Ordinal))
            return $"has {FormatClaim(token, "iss")}, but {string.Join(" or ", Issuers)} is required";
        if (Subject is not null && token.GetString("sub") != Subject)
            return $"has {FormatClaim(token, "sub")}, but a different subject is required";
        var isIssuedForPeer = NodeClaim is not null
            ? token.ClaimContains(NodeClaim, node)
            : Subject is not null || token.GetString("sub") == node; // a token with a fixed subject is valid for any node
        if (!isIssuedForPeer)
            return $"has {FormatClaim(token, NodeClaim ?? "sub")}, but the id of the node that presents it is required";
        return Audiences.Count > 0 && !Audiences.Any(audience => token.ClaimContains("aud", audience))
            ? $"has {FormatClaim(token, "aud")}, but {string.Join(" or ", Audiences)} is required"
            : null;
    }

    private string? CheckTimes(SignedToken token, out Expiration expiration)
    {
        expiration = default;
        if (!token.TryGetTime("nbf", out var notBefore) || !token.TryGetTime("exp", out var expiresAt) || !token.TryGetTime("iat", out var issuedAt))
            return "has a time claim that is not a valid number of seconds since 1970";
        var now = DateTimeOffset.FromUnixTimeSeconds(TimeProvider.GetUtcNow().ToUnixTimeSeconds());
        // A time comparison with null (a missing claim or an unset limit) is false, so required claims are checked separately.
        if (notBefore > now)
            return FormattableString.Invariant($"is not valid before {notBefore:u} (this node's time is {now:u})");
        if (expiresAt is null && !AllowNonExpiring)
            return "has no exp claim, but an expiration is required";
        if (expiresAt <= now)
            return FormattableString.Invariant($"expired at {expiresAt:u} (this node's time is {now:u})");
        if (expiresAt - now > MaxLifetime)
            return FormattableString.Invariant($"is valid until {expiresAt:u}, which exceeds the maximum lifetime of {MaxLifetime}");
        if (MaxAge is not null && issuedAt is null)
            return "has no iat claim, which MaxAge requires";
        if (now - issuedAt > MaxAge)
            return FormattableString.Invariant($"was issued at {issuedAt:u}, which exceeds the maximum age of {MaxAge}");

        // Cap the expiration at the time when the token exceeds MaxAge. Connections then close at that time, instead of when the peer next
        // updates its entry. Ages are compared in whole seconds, so MaxAge is first exceeded one second after it is reached.
        if (MaxAge is { } maxAge && issuedAt is { } start && maxAge < (expiresAt ?? DateTimeOffset.MaxValue) - start - TimeSpan.FromSeconds(1))
            expiresAt = start + maxAge + TimeSpan.FromSeconds(1);
        expiration = expiresAt is { } time ? Expiration.At(time) : Expiration.Never;
        return null;
    }

    private string? CheckClaims(SignedToken token)
    {
        foreach (var (name, requiredValue) in _claims)
        {
            if (!token.Claims.TryGetProperty(name, out var value) || CanonicalJson.Serialize(value) != requiredValue)
                return $"has {FormatClaim(token, name)}, but a different value is required";
        }

        return AcceptIf?.Invoke(token.Token) == false ? "has claims that the application's AcceptIf rule rejects" : null;
    }
}
