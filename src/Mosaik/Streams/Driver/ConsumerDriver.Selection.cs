using System.Collections.Concurrent;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>Drives the <see cref="BestProducersCore"/> of a consumer with <see cref="ConsumerOptions{T}.MaxProducers"/>, on the consumer's loop.</content>
internal sealed partial class ConsumerDriver<T>
{
    private static readonly TimeSpan ProducerCheckInterval = TimeSpan.FromMilliseconds(250);

    private readonly BestProducersCore? _selection; // null if the consumer subscribes to all eligible producers
    private readonly ConcurrentQueue<(PeerId Id, TimeSpan? Rtt)> _probeResults = [];
    private readonly List<Task> _probes = [];

    /// <summary>Called by a subscription after its <see cref="IncomingSubscription{T}.Status"/> has changed.</summary>
    public void OnStatusChanged()
    {
        if (_selection is not null)
            _signal.Set();
    }

    /// <summary>Passes the subscriptions' states and the probe results to the core, and applies its decisions. Returns when to run again.</summary>
    private TimeSpan? SelectProducers(PeerUpdateSubscription rttFeed)
    {
        if (_selection is null)
            return null;
        while (_probeResults.TryDequeue(out var probe))
        {
            if (_selection.Contains(probe.Id) && Context.FindPeer(probe.Id) is { } peer)
                _selection.Update(probe.Id, Rate(peer.Entry, probe.Rtt));
            _selection.OnProbed(probe.Id, Context.Now);
        }

        var effects = new SelectionEffects();
        foreach (var subscription in _candidates.Values.OfType<IncomingSubscription<T>>().OrderBy(static s => s.ProducerId))
        {
            // The subscription stays open until a standby has connected, so a producer that answers again in time is kept.
            var status = _selection.HasAlternatives && subscription.HasProducerFailed() ? SubscriptionStatus.Failed : subscription.Status;
            _selection.OnStatus(subscription.ProducerId, status, Context.Now, effects);
        }

        var dueAt = TimeMath.Earliest(_selection.Plan(Context.Now, effects), _selection.HasAlternatives ? Context.Now + ProducerCheckInterval : null);
        foreach (var id in effects.Released)
            Unsubscribe(id, TimeSpan.Zero);
        foreach (var id in effects.Replaced)
        {
            StreamsLog.ProducerReplaced(Context.Logger, Name, id);
            Unsubscribe(id, Context.Options.DrainTimeout);
        }

        foreach (var id in effects.Selected)
            Evaluate(id, contentChanged: false, restarted: false, rttFeed);
        _probes.RemoveAll(static probe => probe.IsCompletedSuccessfully);
        _probes.AddRange(effects.Probes.Select(id => Context.Scheduler.Start(() => ProbeAsync(id))));
        return effects.Selected.Count > 0 ? Context.Now : dueAt; // the access rules may have rejected a selected producer
    }

    /// <summary>Reports the result of the access rules to the core, and returns whether the consumer subscribes to the producer.</summary>
    /// <param name="id">The producer.</param>
    /// <param name="eligiblePeer">The producer's entry, or null if the producer is not eligible.</param>
    private bool UpdateSelection(PeerId id, PeerEntry? eligiblePeer)
    {
        if (_selection is null)
            return eligiblePeer is not null;
        if (eligiblePeer is null)
            _selection.Remove(id, Context.Now);
        else
            _selection.Update(id, Rate(eligiblePeer, _selection.GetRtt(id)));
        return _selection.IsSelected(id);
    }

    private ProducerRating Rate(PeerEntry entry, TimeSpan? measuredRtt) => ProducerRating.Create(measuredRtt, rtt =>
    {
        try
        {
            return Options.RankBy?.Invoke(new PeerInfo(entry, rtt)) ?? 0;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The ranking is user code, and its failure must not stop the consumer.
            if (Context.LogLimiter.ShouldLog(nameof(Rate), out _))
                StreamsLog.RankingFailed(Context.Logger, Name, entry.Id, error);
            return double.PositiveInfinity;
        }
    });

    private async Task ProbeAsync(PeerId id)
    {
        var rtt = id == Context.LocalId ? TimeSpan.Zero : (await Ping.TryRunAsync(Context.Discovery.Driver, id, _stop.Token).ConfigureAwait(false))?.Rtt;
        _probeResults.Enqueue((id, rtt));
        _signal.Set();
    }
}
