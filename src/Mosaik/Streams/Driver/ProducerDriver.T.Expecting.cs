using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams.Driver;

/// <content>
/// Lets a new producer keep the messages of shared subscriptions that other nodes know, although no member has connected yet
/// (docs/protocol/streams.md#a-subscription-without-members).
/// </content>
internal sealed partial class ProducerDriver<T>
{
    private readonly List<string> _refusedSubscriptions = []; // at most MaxSharedSubscriptions
    private volatile bool _hasHadArrival;

    /// <summary>Adds the subscriptions that the catalog lists. The caller must not hold the lock, because access rules are application code.</summary>
    private void ExpectSubscriptions()
    {
        _hasHadArrival = true;
        if (_options.Framing is not null || _isClosed)
            return;
        var names = _context.Subscriptions.Find(StreamId, peer => _rules.Evaluate(peer.Entry, peer.Rtt).IsAllowed);
        lock (_lock)
        {
            foreach (var name in names.Except(_refusedSubscriptions, StringComparer.Ordinal))
            {
                if (_isClosed || _shared.Length >= MaxSharedSubscriptions || Array.Exists(_shared, other => other.Core.Name == name))
                    continue;
                var request = new SharingRequest(name, Key: null, Window: 1, _maxMessageBytes, Criteria.Default);
                AddSubscription(new SharingRule<T>(request, selector: null, matcher: null, _codec)).Core.Expect(_context.Now);
            }
        }
    }

    /// <summary>Stops waiting for a subscription that this producer has never served, and whose member it refuses.</summary>
    private void StopExpecting(string name)
    {
        lock (_lock)
        {
            if (_refusedSubscriptions.Count < MaxSharedSubscriptions && !_refusedSubscriptions.Contains(name))
                _refusedSubscriptions.Add(name);
            if (Array.Find(_shared, other => other.Core.Name == name) is not { Core.IsExpected: true } subscription)
                return;
            subscription.Core.Dismiss();
            Forget(subscription);
        }

        _sharingSignal?.Set();
    }
}
