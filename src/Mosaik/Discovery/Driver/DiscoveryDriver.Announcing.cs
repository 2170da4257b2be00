using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// This part of the driver passes gossip events to the discovery state machine (_core), and announces this node's departure on shutdown. It
// also warns when this node's peer entry (its signed addresses, tags, streams and groups) grows too large for one gossip announcement.
internal sealed partial class DiscoveryDriver
{
    private bool _isEntryOversized;
    private int _warnedLength; // the entry size reported in the last warning, or 0 if the entry is well below the limit

    public IReadOnlyCollection<PeerId> Neighbors => _announcer?.Neighbors ?? [];

    /// <summary>The gossip layer, or null if the node runs without gossip.</summary>
    internal IGossip? Gossip => _gossip;

    /// <summary>Announces the node's departure if it has neighbors, then leaves gossip.</summary>
    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        if (_announcer is null || _gossip is null)
            return; // departures are sent only by gossip
        var neighborCount = await InvokeAsync(_ => _core.Leave(), cancellationToken).ConfigureAwait(false);
        if (neighborCount > 0)
        {
            DiscoveryLog.Leaving(Logger, neighborCount);
            // The leave notification gets a higher version than any peer entry that this node has signed, including entries in ping
            // responses.
            var departure = Local.SignDeparture(TimeProvider.GetUtcNow());
            await _announcer.AnnounceDepartureAsync(departure, _options.GracefulDepartureWindow, cancellationToken).ConfigureAwait(false);
        }
        await _announcer.StopAsync().ConfigureAwait(false);
        await _gossip.LeaveAsync(cancellationToken).ConfigureAwait(false);
    }

    public ValueTask OnSubscribedAsync() => PostAsync(now =>
    {
        ReportPublishedEntry(contentChanged: true, now); // recheck the entry size, now that the topic's size limit is known
        _core.OnSubscribed(now);
    });

    public ValueTask OnNeighborUpAsync(PeerId peer) => PostAsync(now => _core.OnNeighborUp(peer, now));

    public ValueTask OnNeighborDownAsync(PeerId peer) => PostAsync(now => _core.OnNeighborDown(peer, now));

    /// <summary>Resynchronizes the neighbor set after gossip events were dropped.</summary>
    public ValueTask OnGossipLaggedAsync(IReadOnlyCollection<PeerId> neighbors) =>
        PostAsync(now => _core.OnGossipLagged(neighbors, now));

    /// <summary>
    /// Publishes a new version of the local entry, so that the consumers that did not find a stream try again. The entry of a stream that was
    /// withdrawn and created again may be unchanged, and would then not be published.
    /// </summary>
    public void AnnounceStreamsAgain() => Post(new DiscoveryInput.Command(_ =>
    {
        SignInBackground(() => Local.RenewVersion(WallMs));
        Hub.PostOwnEntryChanged(); // for the consumers on this node
    }));

    private void OnAddressChanged(EndpointAddress address)
    {
        Local.Change(e => e.WithAddress(address, TimeProvider.GetUtcNow()));
        _gossip?.OnAddressChanged(address);
        Post(new DiscoveryInput.Command(_core.OnAddressChanged));
    }

    /// <summary>
    /// Notifies <c>DiscoveryCore</c> that a new version of the local peer entry was published. Logs a warning when the entry
    /// approaches the gossip size limit, when it exceeds the limit, and whenever its size doubles after that.
    /// </summary>
    private void ReportPublishedEntry(bool contentChanged, DiscoveryTime now)
    {
        if (_announcer is null)
            return;
        int length = Announcement.GetEncodedLength(_publishedEntry), limit = _announcer.MaxAnnouncementBytes;
        var isOversized = length > limit;
        var hasJustExceededLimit = isOversized && _warnedLength <= limit;
        if (length < limit - Announcement.WarnMargin)
            _warnedLength = 0;
        else if (contentChanged && (length >= 2 * _warnedLength || hasJustExceededLimit))
            WarnAboutEntrySize(length, limit);
        if (isOversized != _isEntryOversized)
            _metrics.SetOversized(isOversized);
        _isEntryOversized = isOversized;
        _core.OnLocalEntryPublished(_publishedEntry.Version, isOversized, now);
    }

    private void WarnAboutEntrySize(int length, int limit)
    {
        _warnedLength = length;
        if (length > limit)
            DiscoveryLog.Oversized(Logger, length, limit, LocalEntry.MaxBytes);
        else
            DiscoveryLog.NearlyOversized(Logger, length, limit);
    }
}
