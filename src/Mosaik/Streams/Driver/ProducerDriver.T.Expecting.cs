using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Streams.Driver.Sharing;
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
                Expect(name);
        }
    }

    /// <summary>Refuses a member whose key does not fit this producer's type. Its subscription's messages wait for a member with another release.</summary>
    private Task RefuseKeyAsync(Link link, PeerInfo peer, string name, CloseCode code)
    {
        if (_options.Framing is not null || !_rules.Evaluate(peer.Entry, peer.Rtt).IsAllowed)
        {
            StopExpecting(name);
        }
        else
        {
            lock (_lock)
                Expect(name)?.Core.OnMismatch(_context.Now);
        }

        return RefuseAsync(link, code);
    }

    /// <summary>Returns a subscription, which keeps every message if it is new, or null if it cannot be added. The caller must hold the lock.</summary>
    private SharedSubscription? Expect(string name)
    {
        var subscription = Array.Find(_shared, other => other.Core.Name == name);
        if (subscription is not null || _isClosed || _shared.Length >= MaxSharedSubscriptions)
            return subscription;
        var request = new SharingRequest(name, Key: null, Window: 1, _maxMessageBytes, Criteria.Default);
        subscription = AddSubscription(new SharingRule<T>(request, selector: null, matcher: null, ReadCodec));
        subscription.Core.Expect(_context.Now);
        return subscription;
    }

    /// <summary>Stops waiting for a subscription that this producer has never served, and whose member it does not admit.</summary>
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
