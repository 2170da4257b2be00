using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO.Compression;
using Mosaik.Discovery;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tickets.Tdx;

/// <summary>
/// A credential that contains an Intel TDX quote: a signed report of the software in a confidential VM (a trust domain). The VM chooses 64
/// bytes of the quote, the report data. A hash in these bytes binds the quote to one node, network and time. See docs/operations/security.md.
/// </summary>
public sealed class TdxTicket
{
    private const int MaxBytes = 64 * 1024;

    private TdxTicket(TdxQuote quote, Binding binding) => (Quote, NodeBinding) = (quote, binding);

    /// <summary>The ticket class of all TDX tickets.</summary>
    public static TicketClass Class { get; } = "mosaik.tee.tdx.ticket.v1";

    /// <summary>The attestation quote, which has not been verified.</summary>
    public TdxQuote Quote { get; }

    /// <summary>The id of the node that runs in the trust domain.</summary>
    public PeerId PeerId => NodeBinding.Peer;

    /// <summary>The id of the node's network.</summary>
    public NetworkId NetworkId => NodeBinding.Network;

    /// <summary>The time at which the node started, in whole seconds.</summary>
    public DateTimeOffset StartedAt => NodeBinding.StartedAt;

    /// <summary>The time at which the node requested the quote, according to its own clock.</summary>
    public DateTimeOffset QuotedAt => NodeBinding.QuotedAt;

    /// <summary>The expiration that the node chose for the ticket.</summary>
    public Expiration Expiration => NodeBinding.Expiration;

    private Binding NodeBinding { get; }

    /// <summary>Creates a ticket for a node that runs in a trust domain.</summary>
    /// <param name="node">The node's peer entry.</param>
    /// <param name="now">The current time.</param>
    /// <param name="expiration">When the ticket expires.</param>
    /// <param name="getQuote">Requests a quote from the platform, with the given 64 bytes as its report data.</param>
    /// <returns>The ticket, for <see cref="NetworkDiscovery.ReplaceTicket"/>.</returns>
    /// <exception cref="FormatException">
    /// The callback did not return a supported quote with that report data.
    /// </exception>
    public static Ticket Create(PeerEntry node, DateTimeOffset now, Expiration expiration, Func<byte[], byte[]> getQuote)
    {
        ArgumentNullException.ThrowIfNull(node);
        ArgumentNullException.ThrowIfNull(getQuote);
        if (expiration.IsExpired(now))
            throw new ArgumentOutOfRangeException(nameof(expiration), "The expiration must be in the future.");
        var binding = new Binding(node.Id, node.NetworkId, node.StartedAt, now, expiration);
        var bytes = getQuote([.. binding.Digest.AsSpan(), .. new byte[UniqueId.Length]]);
        // 256 bytes are reserved for the fields after the quote.
        if (bytes is not { Length: < MaxBytes - 256 } || !TdxQuote.TryParse(bytes, out var quote) || !binding.MatchesReportData(quote))
            throw new FormatException(
                "The callback did not return a version 4 or 5 TDX quote that contains the requested report data.");
        var writer = new PostcardWriter(new byte[MaxBytes]);
        writer.WriteBytes(bytes);
        writer.WriteRaw(node.Id.AsSpan());
        writer.WriteRaw(node.NetworkId.AsSpan());
        writer.WriteString(FormatTime(binding.StartedAt));
        writer.WriteString(FormatTime(now));
        writer.WriteVariant(expiration.Time is null ? 0u : 1u);
        if (expiration.Time is { } expiresAt)
            writer.WriteString(FormatTime(expiresAt));
        var compressed = new byte[ZstandardEncoder.GetMaxCompressedLength(writer.Written.Length)];
        return ZstandardEncoder.TryCompress(writer.Written, compressed, out var length) ? new Ticket(Class, compressed.AsSpan(0, length))
            : throw new UnreachableException();
    }

    /// <summary>Parses the data of a TDX ticket.</summary>
    /// <param name="data">The ticket data, which may be untrusted.</param>
    /// <param name="ticket">The parsed ticket, or null if parsing failed.</param>
    /// <returns>
    /// False if the data is not a TDX ticket or exceeds 64 KiB when decompressed, or if the quote's report data does not match the ticket.
    /// </returns>
    public static bool TryParse(ReadOnlySpan<byte> data, [NotNullWhen(true)] out TdxTicket? ticket)
    {
        ticket = null;
        var decompressedData = new byte[MaxBytes];
        if (!ZstandardDecoder.TryDecompress(data, decompressedData, out var length))
            return false;
        var reader = new PostcardReader(decompressedData.AsSpan(0, length));
        if (!reader.TryReadBytes(out var bytes) || !TdxQuote.TryParse(bytes, out var quote))
            return false;
        if (!reader.TryReadRaw(PeerId.Length, out var id) || !PeerId.TryFromRaw(id, out var peer))
            return false;
        if (!reader.TryReadRaw(UniqueId.Length, out var network))
            return false;
        if (!reader.TryReadTimestamp(out var startedAt) || !reader.TryReadTimestamp(out var quotedAt))
            return false;
        if (!reader.TryReadVariant(2, out var expirationVariant)) // 0: never expires; 1: a timestamp follows
            return false;
        var expiration = Expiration.Never;
        if (expirationVariant == 1)
        {
            // Reject Unix time 0. The digest uses 0 for "never expires", so both values would have the same digest.
            if (!reader.TryReadTimestamp(out var expiresAt) || expiresAt.ToUnixTimeSeconds() == 0)
                return false;
            expiration = Expiration.At(TruncateToSeconds(expiresAt));
        }

        var binding = new Binding(peer, NetworkId.FromRaw(network), TruncateToSeconds(startedAt), TruncateToSeconds(quotedAt), expiration);
        ticket = binding.MatchesReportData(quote) ? new TdxTicket(quote, binding) : null;
        return ticket is not null;
    }

    private static DateTimeOffset TruncateToSeconds(DateTimeOffset time) => DateTimeOffset.FromUnixTimeSeconds(time.ToUnixTimeSeconds());

    private static string FormatTime(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    internal sealed record Binding(PeerId Peer, NetworkId Network, DateTimeOffset StartedAt, DateTimeOffset QuotedAt, Expiration Expiration)
    {
        public UniqueId Digest => UniqueId.From("mosaik.tdx.ticket.extra").Derive(Peer.AsSpan()).Derive(Network.AsSpan())
            .DeriveTime(StartedAt).DeriveTime(QuotedAt).DeriveTime(Expiration.Time);

        public bool MatchesReportData(TdxQuote quote) => quote.ReportData.Span.StartsWith(Digest.AsSpan());
    }
}
