using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets.Tdx;

/// <summary>
/// Admits nodes that run the expected software in an Intel TDX trust domain (a confidential VM). A node's ticket holds a quote: a signed
/// report of the registers that contain the hashes of its software. This type is immutable and thread-safe.
/// </summary>
/// <remarks>
/// If a group uses this validator, all settings except the verification callback and <see cref="TimeProvider"/> are hashed into the group
/// id, as in Rust mosaik. Changing a setting therefore creates a different group.
/// </remarks>
public sealed record TdxValidator : ITicketValidator
{
    private readonly Func<TdxQuote, bool> _isGenuine;

    /// <summary>
    /// Creates a validator that accepts any software until you set <see cref="Baseline"/> or <see cref="Variants"/>.
    /// </summary>
    /// <param name="isGenuine">
    /// Verifies a quote: its signature, the certificate chain to Intel's root, and the status of the platform.
    /// <b>Mosaik does not verify these itself.</b> The callback is the last check each time a peer is evaluated, and
    /// can run on any thread. It should cache its results and must not block.
    /// </param>
    public TdxValidator(Func<TdxQuote, bool> isGenuine)
    {
        ArgumentNullException.ThrowIfNull(isGenuine);
        _isGenuine = isGenuine;
    }

    /// <summary>The register values that all nodes must have. By default no register is checked.</summary>
    public TdxMeasurements Baseline
    {
        get;
        init
        {
            OptionCheck.RequireNotNull(value, nameof(Baseline));
            field = value;
        }
    } = new();

    /// <summary>
    /// Alternative sets of register values, for example for the old and the new software version. If the list is not
    /// empty, a node must match one of them in addition to <see cref="Baseline"/>.
    /// </summary>
    public IReadOnlyList<TdxMeasurements> Variants
    {
        get;
        init
        {
            OptionCheck.RequireNoNulls(value, nameof(Variants));
            field = [.. value];
        }
    } = [];

    /// <summary>
    /// The maximum age of a quote. If it is set, quotes dated in the future are also rejected. Null (the default) means
    /// no limit.
    /// </summary>
    public TimeSpan? MaxAge { get; init; }

    /// <summary>The earliest accepted quote time. Null (the default) means no limit.</summary>
    public DateTimeOffset? NotBefore { get; init; }

    /// <summary>
    /// The maximum time between the creation of a ticket's quote and the ticket's expiration. If this is set, tickets that never expire are
    /// also rejected. Null (the default) means no limit.
    /// </summary>
    public TimeSpan? MaxLifetime { get; init; }

    /// <summary>The source of the current time. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <inheritdoc/>
    public TicketClass Class => TdxTicket.Class;

    /// <inheritdoc/>
    public UniqueId Signature => Variants
        .Aggregate(Class.Derive(Baseline.Signature), static (id, variant) => id.Derive(variant.Signature))
        .DeriveSeconds(MaxAge).DeriveTime(NotBefore).DeriveSeconds(MaxLifetime);

    /// <inheritdoc/>
    public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration) =>
        GetRejectionReason(ticket, peer, out expiration) is null;

    /// <inheritdoc/>
    public string? Explain(ReadOnlySpan<byte> ticket, PeerEntry peer) => GetRejectionReason(ticket, peer, out _);

    private string? GetRejectionReason(ReadOnlySpan<byte> data, PeerEntry peer, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(peer);
        expiration = default;
        if (!TdxTicket.TryParse(data, out var ticket))
            return "is not a TDX attestation quote with the report data of a ticket";
        var (quote, now) = (ticket.Quote, TimeProvider.GetUtcNow());
        if (ticket.PeerId != peer.Id || ticket.NetworkId != peer.NetworkId)
            return "was issued for a different node or network";
        if (quote.IsDebug)
            return "comes from a trust domain in debug mode, which its host can inspect";
        if (Baseline.FindMismatch(quote.Measurements) is { } mismatch)
            return $"has {mismatch}, but a different value is required";
        if (Variants.Count > 0 && Variants.All(variant => variant.FindMismatch(quote.Measurements) is not null))
            return "has measurements that match none of the allowed variants";
        var violatesMaxAge = MaxAge is not null && (ticket.QuotedAt > now || now - ticket.QuotedAt > MaxAge);
        if (ticket.QuotedAt < NotBefore || violatesMaxAge)
            return FormattableString.Invariant($"was quoted at {ticket.QuotedAt:u}, which violates NotBefore or MaxAge (this node's time is {now:u})");
        if (MaxLifetime is not null && (ticket.Expiration.Time is not { } expiresAt || expiresAt - ticket.QuotedAt > MaxLifetime))
            return FormattableString.Invariant($"exceeds the maximum lifetime of {MaxLifetime}");
        if (ticket.Expiration.IsExpired(now))
            return FormattableString.Invariant($"expired at {ticket.Expiration.Time:u} (this node's time is {now:u})");
        if (!_isGenuine(quote))
            return "has a quote that was not verified as genuine";
        expiration = ticket.Expiration;
        return null;
    }
}
