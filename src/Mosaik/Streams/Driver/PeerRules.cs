using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;

namespace Mosaik.Streams.Driver;

/// <summary>The result of evaluating the access rules for a peer.</summary>
/// <param name="IsAllowed">Whether the peer fulfils all rules.</param>
/// <param name="DependsOnRtt">Whether a rule read the round-trip time, so that a change in it may change the result.</param>
/// <param name="Expiration">When the first of the required tickets expires.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PeerVerdict(bool IsAllowed, bool DependsOnRtt, Expiration Expiration);

/// <summary>
/// The access rules of one producer or consumer: a predicate and required tickets. The rules are user code. If one throws, the exception is
/// logged and the peer is rejected.
/// </summary>
internal sealed class PeerRules
{
    private readonly StreamContext _context;
    private readonly string _streamName;
    private readonly Func<PeerInfo, bool>? _predicate;
    private readonly ITicketValidator[] _ticketValidators;

    public PeerRules(
        StreamContext context, string streamName, Func<PeerInfo, bool>? predicate, IReadOnlyList<ITicketValidator> tickets)
    {
        _context = context;
        _streamName = streamName;
        _predicate = predicate;
        _ticketValidators = [.. tickets.ThrowIfUnsafe()];
    }

    /// <summary>Whether there are no rules, so that all peers are allowed.</summary>
    public bool IsEmpty => _predicate is null && _ticketValidators.Length == 0;

    public PeerVerdict Evaluate(PeerEntry entry, TimeSpan? rtt)
    {
        if (IsEmpty)
            return new PeerVerdict(IsAllowed: true, DependsOnRtt: false, Expiration.Never);
        var peer = new PeerInfo(entry, rtt);
        var expiration = Expiration.Never;
        var isAllowed = false;
        try
        {
            isAllowed = (_predicate is null || _predicate(peer)) && HasValidTickets(entry, out expiration);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            if (_context.LogLimiter.ShouldLog(nameof(Evaluate), out _))
                StreamsLog.PredicateFailed(_context.Logger, _streamName, entry.Id, error);
        }

        return new PeerVerdict(isAllowed, peer.RttWasRead, isAllowed ? expiration : Expiration.Never);
    }

    private bool HasValidTickets(PeerEntry entry, out Expiration expiration)
    {
        var now = _context.TimeProvider.GetUtcNow();
        if (entry.ValidateTickets(_ticketValidators, now, out expiration))
            return true;
        if (_context.Logger.IsEnabled(LogLevel.Information) && _context.LogLimiter.ShouldLog(nameof(HasValidTickets), out _)
            && entry.ExplainTickets(_ticketValidators, now) is { } reason)
            StreamsLog.TicketRefused(_context.Logger, _streamName, entry.Id, reason);
        return false;
    }
}
