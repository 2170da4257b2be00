using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;

namespace Mosaik.Streams.Driver;

/// <summary>What the rules say of a peer, and until when that holds.</summary>
/// <param name="IsAllowed">Whether the peer fulfils all rules.</param>
/// <param name="AskedForRtt">Whether a rule looked at the round-trip time: a change of it may change the
/// outcome.</param>
/// <param name="Expiration">When the first of the required tickets expires.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PeerVerdict(bool IsAllowed, bool AskedForRtt, Expiration Expiration);

/// <summary>
/// The rules of one producer or consumer for its peers: a predicate and required tickets. They
/// are user code: what throws says no, and is logged.
/// </summary>
internal sealed class PeerRules
{
    private readonly StreamContext _context;
    private readonly string _stream;
    private readonly Func<PeerInfo, bool>? _predicate;
    private readonly ITicketValidator[] _tickets;

    public PeerRules(
        StreamContext context, string stream, Func<PeerInfo, bool>? predicate, IReadOnlyList<ITicketValidator> tickets)
    {
        _context = context;
        _stream = stream;
        _predicate = predicate;
        _tickets = [.. tickets.LogWarnings(context.Logger)];
    }

    /// <summary>Whether everybody is allowed.</summary>
    public bool AreEmpty => _predicate is null && _tickets.Length == 0;

    /// <summary>Judges an entry and a round-trip time, as they are now.</summary>
    public PeerVerdict Judge(PeerEntry entry, TimeSpan? rtt)
    {
        if (AreEmpty)
            return new PeerVerdict(true, false, Expiration.Never);
        var peer = new PeerInfo(entry, rtt);
        var expiration = Expiration.Never;
        var allowed = false;
        try
        {
            allowed = _predicate?.Invoke(peer) != false && HasTickets(entry, out expiration);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            if (_context.LogLimiter.TryPass(nameof(Judge), out _))
                StreamsLog.PredicateFailed(_context.Logger, _stream, entry.Id, error);
        }

        return new PeerVerdict(allowed, peer.RttWasRead, allowed ? expiration : Expiration.Never);
    }

    private bool HasTickets(PeerEntry entry, out Expiration expiration)
    {
        var now = _context.TimeProvider.GetUtcNow();
        if (entry.ValidateTickets(_tickets, now, out expiration))
            return true;
        if (_context.Logger.IsEnabled(LogLevel.Information) && _context.LogLimiter.TryPass(nameof(HasTickets), out _)
            && entry.ExplainTickets(_tickets, now) is { } reason)
            StreamsLog.TicketRefused(_context.Logger, _stream, entry.Id, reason);
        return false;
    }
}
