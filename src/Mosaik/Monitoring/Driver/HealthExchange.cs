using Mosaik.Discovery;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Driver;

/// <summary>Gives the health reporter, its pollers and the status handler access to the node's <see cref="HealthSharing"/>. Thread-safe.</summary>
internal sealed class HealthExchange(LocalNode node)
{
    /// <summary>The time between two background evaluations.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private HealthSharing _core = new(node.Id, Interval);

    /// <inheritdoc cref="HealthSharing.GetOffer"/>
    public SharedAssessment? Offer
    {
        get
        {
            lock (_lock)
                return _core.GetOffer(node.Now);
        }
    }

    /// <inheritdoc cref="HealthSharing.Accepts"/>
    public bool Accepts(PeerId peer, bool isVoter)
    {
        lock (_lock)
            return _core.Accepts(peer, isVoter);
    }

    public void OnAssessment(PeerId peer, SharedAssessment shared)
    {
        lock (_lock)
            _core.OnAssessment(peer, shared, node.Now);
    }

    /// <summary>Returns the members to poll, in their given order.</summary>
    public List<PeerInfo> SelectPeers(NodeFigures local, List<PeerInfo> members)
    {
        lock (_lock)
        {
            var selectedIds = _core.SelectPeers(local, members.ConvertAll(static peer => (peer.Id, (IReadOnlySet<GroupId>)peer.Groups)), node.Now);
            return members.FindAll(peer => selectedIds.Contains(peer.Id));
        }
    }

    /// <summary>Discards the state of a failed evaluation, so that its result is not offered any longer.</summary>
    public void OnFailed()
    {
        lock (_lock)
            _core = new(node.Id, Interval);
    }

    /// <inheritdoc cref="HealthSharing.Combine"/>
    public HealthAssessment Combine(HealthAssessment own)
    {
        lock (_lock)
            return _core.Combine(own, node.Now);
    }
}
