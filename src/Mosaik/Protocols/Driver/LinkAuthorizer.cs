using System.Runtime.InteropServices;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Protocols.Driver;

/// <summary>
/// Authorizes the peer of a link before the link opens, and again when the peer's entry or round-trip time changes or a ticket expires.
/// </summary>
/// <remarks>
/// A peer that leaves the catalog is evaluated against its last known peer entry. Rules are user code, so no lock is held while they run.
/// </remarks>
internal sealed class LinkAuthorizer(
    ProtocolsSubsystem subsystem, string protocol, Func<PeerInfo, bool>? rule, IReadOnlyList<ITicketValidator> tickets)
{
    private readonly ITicketValidator[] _tickets = [.. tickets.LogWarnings(subsystem.Logger)];

    /// <summary>
    /// Evaluates a peer's catalog entry. Before rejecting the peer, fetches its current entry, because a new ticket may not have arrived by
    /// gossip yet.
    /// </summary>
    /// <exception cref="MosaikException">The peer is not in the catalog and could not be verified as a node of this network.</exception>
    public async ValueTask<Verdict> AdmitAsync(EndpointAddress peer, CancellationToken cancellationToken)
    {
        var known = subsystem.Discovery.Catalog.GetKnown(peer.Id) is { } listed ? Evaluate(listed.Entry) : (Verdict?)null;
        if (known is { Refusal: null } allowed)
            return allowed;
        try
        {
            var answer = await subsystem.Discovery.PingAsync(peer, cancellationToken).ConfigureAwait(false);
            await subsystem.Discovery.FeedAsync(answer.Entry, cancellationToken).ConfigureAwait(false);
            return Evaluate(answer.Entry.Entry);
        }
        catch (MosaikException) when (known is { } refused)
        {
            return refused;
        }
    }

    /// <summary>Closes the connection as soon as the peer is no longer authorized. Completes when the connection closes.</summary>
    public async Task WatchAsync(ITransportConnection connection, Verdict verdict)
    {
        if (rule is null && _tickets.Length == 0)
            return;
        var signal = new Signal(subsystem.Scheduler, subsystem.Time);
        var closed = WakeOnCloseAsync();
        using (var follower = subsystem.Discovery.FollowPeers(signal))
        {
            follower.Follow(connection.RemoteId); // subscribe before reading the catalog, so that no update is missed
            var entry = Newer(verdict.Entry, subsystem.Discovery.Catalog.GetKnown(connection.RemoteId)?.Entry);
            while (connection.CloseInfo is null)
            {
                var isDue = verdict.ValidUntil.IsExpired(subsystem.Time.GetUtcNow());
                while (follower.TryTake(out var update))
                {
                    entry = Newer(entry, update.Entry);
                    isDue |= update.RttChanged && verdict.DependsOnRtt;
                }

                if (isDue || !ReferenceEquals(entry, verdict.Entry))
                    verdict = Evaluate(entry);
                if (verdict.Refusal is { } refusal)
                {
                    Refuse(connection, CloseCode.NotAllowed, refusal);
                    break;
                }

                await signal.WaitAsync(verdict.ValidUntil.Remaining(subsystem.Time.GetUtcNow()) ?? Timeout.InfiniteTimeSpan).ConfigureAwait(false);
            }
        }

        await closed.ConfigureAwait(false);

        async Task WakeOnCloseAsync()
        {
            await connection.WaitClosedAsync().ConfigureAwait(false);
            signal.Set();
        }
    }

    /// <summary>Closes the connection with a reason, and logs the rejection.</summary>
    public void Refuse(ITransportConnection connection, CloseCode code, string reason)
    {
        connection.Abort(code, OpenLink.TruncateReason(reason));
        if (subsystem.LogLimiter.TryPass(nameof(Refuse), out var suppressed))
            ProtocolsLog.Refused(subsystem.Logger, protocol, connection.RemoteId, reason, suppressed);
    }

    private static PeerEntry Newer(PeerEntry entry, PeerEntry? other) => other is not null && other.IsNewerThan(entry) ? other : entry;

    private Verdict Evaluate(PeerEntry entry)
    {
        var peer = new PeerInfo(entry, subsystem.Discovery.RttWith(entry.Id, sample: null));
        var (now, validUntil) = (subsystem.Time.GetUtcNow(), Expiration.Never);
        string? refusal;
        try
        {
            refusal = rule?.Invoke(peer) == false ? "the access rule rejected the peer"
                : entry.ValidateTickets(_tickets, now, out validUntil) ? null
                : entry.ExplainTickets(_tickets, now) ?? "a required ticket was invalid when it was checked";
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            refusal = "the rule for peers has failed";
            if (subsystem.LogLimiter.TryPass(nameof(Evaluate), out _))
                ProtocolsLog.RuleFailed(subsystem.Logger, error, protocol, entry.Id);
        }

        return new Verdict(entry, refusal, validUntil, peer.RttWasRead);
    }

    /// <summary>The result of authorizing a peer.</summary>
    /// <param name="Entry">The peer entry that was evaluated.</param>
    /// <param name="Refusal">The reason for the rejection, or null if the peer is authorized.</param>
    /// <param name="ValidUntil">The earliest expiration of the required tickets.</param>
    /// <param name="DependsOnRtt">Whether the rule read the round-trip time.</param>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Verdict(PeerEntry Entry, string? Refusal, Expiration ValidUntil, bool DependsOnRtt);
}
