using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <content>
/// Handles producers whose entries no longer list the stream. Gossip is slower than a link, so an open link may already lead to the producer's
/// successor. Its subscription is therefore kept for the drain timeout, and continues if the stream is listed again in that time.
/// </content>
internal sealed partial class ConsumerDriver<T>
{
    private readonly SortedDictionary<PeerId, TimeSpan> _withdrawals = []; // the candidates that are kept, and until when

    /// <summary>Called by a subscription after its <see cref="IncomingSubscription{T}.HasLink"/> has become false.</summary>
    public void OnLinkClosed() => _signal.Set();

    // A broadcast replays what a listener has missed, and a consumer with MaxProducers must fail over immediately. For a Rust node,
    // a new listing may mean a new process.
    private void OnWithdrawn(PeerId id, PeerUpdateSubscription rttFeed)
    {
        if (IsAdvertised && _candidates.GetValueOrDefault(id) is { HasLink: true } && Context.FindPeer(id) is { Entry.IsRustPeer: false })
            _withdrawals.TryAdd(id, Context.Now + Context.Options.DrainTimeout);
        else
            RemoveCandidate(id, Context.Options.DrainTimeout, rttFeed);
    }

    /// <summary>Removes the withdrawn producers whose links have closed or whose time is over. Returns when to run again.</summary>
    private TimeSpan? CompleteWithdrawals(PeerUpdateSubscription rttFeed)
    {
        if (_withdrawals.Count == 0)
            return null;
        TimeSpan? dueAt = null;
        foreach (var (id, deadline) in _withdrawals.ToList())
        {
            if (Context.Now < deadline && _candidates[id] is { HasLink: true })
                dueAt = TimeMath.Earliest(dueAt, deadline);
            else
                RemoveCandidate(id, TimeSpan.Zero, rttFeed);
        }

        return dueAt;
    }

    private void RemoveCandidate(PeerId id, TimeSpan gracePeriod, PeerUpdateSubscription rttFeed)
    {
        if (_candidates.Remove(id, out var removedSubscription))
            StopSubscription(removedSubscription, gracePeriod);
        _withdrawals.Remove(id);
        _reevaluations.Remove(id);
        _hasRejectedWithdrawnProducer |= _rejectedProducers.TryRemove(id, out _);
        _selection?.Remove(id, Context.Now);
        rttFeed.Unsubscribe(id);
    }

    // The feed also reports a restart if it has merged a withdrawal with the next listing, and reports none after a withdrawal.
    private bool HasRestarted(StreamPeerDelta delta)
    {
        var wasWithdrawn = _withdrawals.Remove(delta.PeerId);
        var isSameRun = IsAdvertised && delta.Entry is { IsRustPeer: false } entry
            && entry.Version.Start == _candidates.GetValueOrDefault(delta.PeerId)?.ProducerStart;
        return (delta.Restarted || wasWithdrawn) && !isSameRun;
    }
}
