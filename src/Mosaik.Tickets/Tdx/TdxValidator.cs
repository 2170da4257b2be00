using System.Globalization;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets.Tdx;

/// <summary>Lets in nodes that run the expected software in a trust domain of Intel TDX. Immutable and thread-safe.</summary>
/// <remarks>All settings but the callback and the clock enter the ids of groups, as those of Rust's <c>Tdx</c> do.</remarks>
public sealed record TdxValidator : ITicketValidator
{
    private readonly Func<TdxQuote, bool> _isGenuine;

    /// <summary>A validator that takes any software.</summary>
    /// <param name="isGenuine">
    /// Verifies a quote: its signature, the chain of its key up to Intel's root, and the state of its platform. <b>Nothing else
    /// does.</b> Asked last, at every judgement of a peer and from any thread, so it keeps what it has found and does not wait.
    /// </param>
    public TdxValidator(Func<TdxQuote, bool> isGenuine)
    {
        ArgumentNullException.ThrowIfNull(isGenuine);
        _isGenuine = isGenuine;
    }

    /// <summary>The registers that all nodes must have; by default none.</summary>
    public TdxMeasurements Baseline
    {
        get;
        init
        {
            OptionCheck.NotNull(value, nameof(Baseline));
            field = value;
        }
    } = new();

    /// <summary>If there are any, a node must have the registers of one of them, too: the old and the new version, for example.</summary>
    public IReadOnlyList<TdxMeasurements> Variants
    {
        get;
        init
        {
            OptionCheck.NoNulls(value, nameof(Variants));
            field = [.. value];
        }
    } = [];

    /// <summary>Refuses quotes that are older, or from the future; by default none.</summary>
    public TimeSpan? MaxAge { get; init; }

    /// <summary>Refuses quotes from before this time; by default none.</summary>
    public DateTimeOffset? NotBefore { get; init; }

    /// <summary>Refuses tickets that count for longer after their quote, or for ever; by default none.</summary>
    public TimeSpan? MaxLifetime { get; init; }

    /// <summary>The clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <inheritdoc/>
    public TicketClass Class => TdxTicket.Class;

    /// <inheritdoc/>
    public UniqueId Signature => Variants
        .Aggregate(Class.Derive(Baseline.Signature), static (id, variant) => id.Derive(variant.Signature))
        .DeriveSeconds(MaxAge).DeriveTime(NotBefore).DeriveSeconds(MaxLifetime);

    /// <inheritdoc/>
    public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration) =>
        Check(ticket, peer, out expiration) is null;

    /// <inheritdoc/>
    public string? Explain(ReadOnlySpan<byte> ticket, PeerEntry peer) => Check(ticket, peer, out _);

    private static string Say(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private string? Check(ReadOnlySpan<byte> data, PeerEntry peer, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(peer);
        expiration = default;
        if (!TdxTicket.TryParse(data, out var ticket))
            return "is no TDX quote with the report data of a ticket";
        var (quote, now) = (ticket.Quote, TimeProvider.GetUtcNow());
        if (ticket.PeerId != peer.Id || ticket.NetworkId != peer.NetworkId)
            return "was made for another node or network";
        if (quote.IsDebug)
            return "is of a domain that its host can debug";
        if (Baseline.DifferenceOf(quote.Measurements) is { } difference)
            return $"has {difference}, and another value is wanted";
        if (Variants.Count > 0 && Variants.All(variant => variant.DifferenceOf(quote.Measurements) is not null))
            return "has the measurements of none of the variants";
        if (ticket.QuotedAt < NotBefore || (MaxAge is not null && (ticket.QuotedAt > now || now - ticket.QuotedAt > MaxAge)))
            return Say($"was quoted at {ticket.QuotedAt:u}, which is not allowed at {now:u}");
        if (MaxLifetime is not null && (ticket.Expiration.Time is not { } end || end - ticket.QuotedAt > MaxLifetime))
            return Say($"lasts longer than the {MaxLifetime} that are allowed");
        if (ticket.Expiration.IsExpired(now))
            return Say($"has expired at {ticket.Expiration.Time:u}, and it is {now:u} here");
        if (!_isGenuine(quote))
            return "has a quote that was not verified as genuine";
        expiration = ticket.Expiration;
        return null;
    }
}
