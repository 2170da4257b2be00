using System.Runtime.InteropServices;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Protocols.Driver;

/// <summary>
/// Authorizes the peer of a link against an access rule and its tickets (credentials in its peer entry). The check runs before the link
/// opens, and again when the peer's entry or round-trip time changes or a ticket expires.
/// </summary>
/// <remarks>
/// A peer that leaves the catalog is evaluated against its last known peer entry. Rules are user code, so no lock is held while they run.
/// </remarks>
internal sealed class LinkAuthorizer(
    ProtocolsSubsystem subsystem, string protocol, Func<PeerInfo, bool>? rule, IReadOnlyList<ITicketValidator> ticketValidators)
{
    private readonly ITicketValidator[] _ticketValidators = [.. ticketValidators.ThrowIfUnsafe()];

    /// <summary>
    /// Evaluates a peer's catalog entry. Before rejecting the peer, fetches its current entry, because a new ticket may not have arrived by
    /// gossip yet.
    /// </summary>
    /// <exception cref="MosaikException">The peer is not in the catalog and could not be verified as a node of this network.</exception>
    public async ValueTask<LinkAuthorization> AuthorizeAsync(EndpointAddress peer, CancellationToken cancellationToken)
    {
        LinkAuthorization? catalogResult = subsystem.Discovery.Catalog.GetKnown(peer.Id) is { } known ? Evaluate(known.Entry) : null;
        if (catalogResult is { RejectionReason: null } allowedResult)
            return allowedResult;
        try
        {
            var response = await subsystem.Discovery.PingAsync(peer, cancellationToken).ConfigureAwait(false);
            await subsystem.Discovery.FeedAsync(response.Entry, cancellationToken).ConfigureAwait(false); // updates the catalog
            return Evaluate(response.Entry.Entry);
        }
        catch (MosaikException) when (catalogResult is { } rejectedResult)
        {
            return rejectedResult;
        }
    }

    /// <summary>Closes the connection as soon as the peer is no longer authorized. Completes when the connection closes.</summary>
    public async Task WatchAsync(ITransportConnection connection, LinkAuthorization authorization)
    {
        if (rule is null && _ticketValidators.Length == 0)
            return;
        var signal = new Signal(subsystem.Scheduler, subsystem.Time);
        var closeTask = WakeOnCloseAsync();
        using (var subscription = subsystem.Discovery.CreatePeerSubscription(signal))
        {
            subscription.Subscribe(connection.RemoteId); // subscribe before reading the catalog, so that no update is missed
            var entry = SelectNewer(authorization.Entry, subsystem.Discovery.Catalog.GetKnown(connection.RemoteId)?.Entry);
            while (connection.CloseInfo is null)
            {
                var needsEvaluation = authorization.ValidUntil.IsExpired(subsystem.Time.GetUtcNow());
                while (subscription.TryTake(out var update))
                {
                    entry = SelectNewer(entry, update.Entry);
                    needsEvaluation |= update.RttChanged && authorization.DependsOnRtt;
                }

                if (needsEvaluation || !ReferenceEquals(entry, authorization.Entry))
                    authorization = Evaluate(entry);
                if (authorization.RejectionReason is { } rejectionReason)
                {
                    Refuse(connection, CloseCode.NotAllowed, rejectionReason);
                    break;
                }

                var timeUntilExpiry = authorization.ValidUntil.Remaining(subsystem.Time.GetUtcNow());
                await signal.WaitAsync(timeUntilExpiry ?? Timeout.InfiniteTimeSpan).ConfigureAwait(false);
            }
        }

        await closeTask.ConfigureAwait(false);

        async Task WakeOnCloseAsync()
        {
            await connection.WaitClosedAsync().ConfigureAwait(false);
            signal.Set();
        }
    }

    /// <summary>Closes the connection with a reason, and logs the rejection.</summary>
    public void Refuse(ITransportConnection connection, CloseCode code, string reason)
    {
        connection.Abort(code, SynchronizedLink.TruncateReason(reason));
        if (subsystem.LogLimiter.ShouldLog(nameof(Refuse), out var suppressed))
            ProtocolsLog.Refused(subsystem.Logger, protocol, connection.RemoteId, reason, suppressed);
    }

    private static PeerEntry SelectNewer(PeerEntry entry, PeerEntry? other) => other is not null && other.IsNewerThan(entry) ? other : entry;

    public LinkAuthorization Evaluate(PeerEntry entry)
    {
        var currentRtt = subsystem.Discovery.PreviewSmoothedRtt(entry.Id, sample: null);
        var peer = new PeerInfo(entry, currentRtt);
        var now = subsystem.Time.GetUtcNow();
        var validUntil = Expiration.Never;
        string? rejectionReason = null;
        try
        {
            if (rule is not null && !rule(peer))
                rejectionReason = "the access rule rejected the peer";
            else if (!entry.ValidateTickets(_ticketValidators, now, out validUntil))
                rejectionReason = entry.ExplainTickets(_ticketValidators, now) ?? "a required ticket was invalid when it was checked";
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            rejectionReason = "the rule for peers has failed";
            if (subsystem.LogLimiter.ShouldLog(nameof(Evaluate), out _))
                ProtocolsLog.RuleFailed(subsystem.Logger, error, protocol, entry.Id);
        }

        return new LinkAuthorization(entry, rejectionReason, validUntil, peer.RttWasRead);
    }

    /// <summary>The result of authorizing a peer.</summary>
    /// <param name="Entry">The peer entry that was evaluated.</param>
    /// <param name="RejectionReason">The reason for the rejection, or null if the peer is authorized.</param>
    /// <param name="ValidUntil">The earliest expiration of the required tickets.</param>
    /// <param name="DependsOnRtt">Whether the rule read the round-trip time.</param>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct LinkAuthorization(PeerEntry Entry, string? RejectionReason, Expiration ValidUntil, bool DependsOnRtt);
}
