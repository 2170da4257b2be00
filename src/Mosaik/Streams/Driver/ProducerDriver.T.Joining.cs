using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>
/// A producer that went online with its fastest consumer would send its first message before the others have connected. A new producer
/// therefore answers its first subscriptions together (docs/protocol/streams.md#the-first-message). Both applications see only a slower
/// handshake, so all conditions keep their meaning.
/// </content>
internal sealed partial class ProducerDriver<T>
{
    private readonly Completion _consumersArrived;
    private volatile StreamParticipants? _participants; // null once the first subscriptions are released
    private TimeSpan? _releaseDeadline; // set by the first subscription, under the lock
    private TimeSpan? _waitingSince; // as above

    private InitialSyncTracker InitialSync => _context.Discovery.Driver.InitialSync;

    /// <summary>Completes when a subscription may be answered. Its backlog must be registered, because the first answer can start the writes.</summary>
    internal ValueTask WaitForOtherConsumersAsync(PeerId consumer)
    {
        if (!_hasHadArrival)
            ExpectSubscriptions();
        if (_participants is not { } participants)
        {
            _context.Consumers.OnLateArrival(StreamId, consumer);
            return default;
        }

        participants.OnAnswered(consumer);

        // Consumers have had their time to connect to an older producer, such as a standby, unless its node has only just found them.
        var isNew = _context.Now < participants.JoinDeadline || InitialSync.TimeSinceFirstSync < InitialSyncTracker.ResponseTimeout;
        lock (_lock)
        {
            _waitingSince ??= _context.Now;
            _releaseDeadline ??= isNew ? _waitingSince + StreamParticipants.MaxWaitTime : _waitingSince;
        }

        if (PollExpectedConsumers() is not null)
            _backgroundLoopSignal.Set(); // the loop continues to poll
        return _consumersArrived.WaitAsync();
    }

    /// <summary>Returns null for a producer that is online without consumers, because it has chosen never to wait.</summary>
    private StreamParticipants? CreateParticipants() => _onlineCounter.IsMet || _context.Options.EmulatesRust
        ? null
        : new StreamParticipants(_context, () => _context.Consumers.FindConsumers(this, GetWaitedTime()), rules: null); // a refused consumer has arrived too

    private TimeSpan GetWaitedTime()
    {
        lock (_lock)
            return (_context.Now - _waitingSince) ?? TimeSpan.Zero;
    }

    /// <summary>Releases the waiting subscriptions if no other is expected. Returns the delay until the next check, or null if none is needed.</summary>
    private TimeSpan? PollExpectedConsumers()
    {
        if (_participants is not { } participants)
            return null;
        TimeSpan? deadline;
        lock (_lock)
            deadline = _releaseDeadline;
        if (deadline is null)
            return null;

        // A node that only accepts connections may never get a catalog.
        if (_context.Now < deadline && (InitialSync.IsSeekingPeers ? participants.IsExpectingPeers : participants.GetExpectedPeers().Count > 0))
            return StreamParticipants.PollInterval;
        ExpectSubscriptions(); // the catalog may have grown during the wait
        ReleaseSubscriptions();
        return null;
    }

    private void ReleaseSubscriptions()
    {
        StreamParticipants? participants;
        TimeSpan? waitingSince;
        lock (_lock)
            (participants, waitingSince, _participants) = (_participants, _waitingSince, null);
        if (participants is not null && waitingSince is { } start)
            _context.Consumers.OnWaitEnded(this, participants, _context.Now - start);
        _consumersArrived.TrySetResult();
    }
}
