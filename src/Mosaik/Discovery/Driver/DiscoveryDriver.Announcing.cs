using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// What gossip tells the loop, and leaving.
internal sealed partial class DiscoveryDriver
{
    private bool _oversized;
    private int _toldLength; // of which a person was warned last; 0 while there is no reason

    /// <summary>The direct neighbors in gossip now.</summary>
    public IReadOnlyCollection<PeerId> Neighbors => _announcer?.Neighbors ?? [];

    /// <summary>The gossip of the node; null without.</summary>
    internal IGossip? Gossip => _gossip;

    /// <summary>Says goodbye if somebody hears it, and leaves gossip.</summary>
    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        if (_announcer is null || _gossip is null)
            return; // nobody is told without gossip
        var listeners = await AskAsync(_ => _core.Leave(), cancellationToken).ConfigureAwait(false);
        if (listeners > 0)
        {
            DiscoveryLog.Leaving(Logger, listeners);
            // Its version is newer than everything that was signed before, ping answers included.
            var departure = Local.SignDeparture(TimeProvider.GetUtcNow());
            await _announcer.SayFarewellAsync(departure, _options.GracefulDepartureWindow, cancellationToken).ConfigureAwait(false);
        }
        await _announcer.StopAsync().ConfigureAwait(false);
        await _gossip.LeaveAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The topic of the network is subscribed.</summary>
    public ValueTask OnSubscribedAsync() => TellAsync(now =>
    {
        TellLength(contentChanged: true, now); // the limit is known for sure now
        _core.OnSubscribed(now);
    });

    public ValueTask OnNeighborUpAsync(PeerId peer) => TellAsync(now => _core.OnNeighborUp(peer, now));

    public ValueTask OnNeighborDownAsync(PeerId peer) => TellAsync(now => _core.OnNeighborDown(peer, now));

    /// <summary>Events of gossip were lost; these are the neighbors now.</summary>
    public ValueTask OnGossipLaggedAsync(IReadOnlyCollection<PeerId> neighbors) =>
        TellAsync(now => _core.OnLagged(neighbors, now));

    private void OnAddressChanged(EndpointAddress address)
    {
        Local.Change(e => e.WithAddress(address, TimeProvider.GetUtcNow()));
        _gossip?.OnAddressChanged(address);
        Post(new DiscoveryInput.Act(_core.OnAddressChanged));
    }

    /// <summary>Tells the core what was published, and a person if it does not fit.</summary>
    private void TellLength(bool contentChanged, DiscoveryTime now)
    {
        if (_announcer is null)
            return;
        int length = Announcement.LengthOf(_published), limit = _announcer.MaxContentLength;
        var oversized = length > limit;
        if (length < limit - Announcement.WarnMargin)
            _toldLength = 0;
        else if (contentChanged && (length >= 2 * _toldLength || (oversized && _toldLength <= limit)))
            Warn(length, limit); // near the limit, beyond it, and once per doubling
        if (oversized != _oversized)
            _metrics.SetOversized(oversized);
        _oversized = oversized;
        _core.OnOwnPublished(_published.Version, oversized, now);
    }

    private void Warn(int length, int limit)
    {
        _toldLength = length;
        if (length > limit)
            DiscoveryLog.Oversized(Logger, length, limit, LocalEntry.MaxBytes);
        else
            DiscoveryLog.NearlyOversized(Logger, length, limit);
    }
}
