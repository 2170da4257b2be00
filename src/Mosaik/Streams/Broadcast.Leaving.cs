using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.Streams;

/// <content>
/// A node may send a message and exit before its peers have connected, which would lose the message. The broadcast therefore "lingers": it
/// delays its shutdown while it has recent messages and still expects a peer to connect. Recent messages are replayed to such a peer.
/// </content>
public sealed partial class Broadcast<T> : ILingeringBroadcast
{
    private int _hasStoppedLingering;

    /// <summary>
    /// Returns whether any message was sent that is worth delaying shutdown for. A component that also sends greetings or heartbeats sets
    /// this callback to exclude them. If null, any recent message delays shutdown.
    /// </summary>
    internal Func<bool>? HasDataToDeliver { get; set; }

    /// <inheritdoc cref="StreamParticipants.GetExpectedPeers"/>
    internal List<PeerId> ExpectedPeers => _participants.GetExpectedPeers();

    /// <inheritdoc cref="StreamParticipants.GetUnreachablePeers"/>
    internal List<PeerId> UnreachablePeers => _participants.GetUnreachablePeers();

    /// <inheritdoc cref="StreamParticipants.IsIsolated"/>
    internal bool IsIsolated => _participants.IsIsolated;

    bool ILingeringBroadcast.IsDisposed => _isDisposed;

    bool ILingeringBroadcast.MustLinger => MustLinger;

    private bool HasStoppedLingering => Volatile.Read(ref _hasStoppedLingering) != 0;

    private bool IsWaitingForPeers => !HasStoppedLingering && _participants.IsExpectingPeers;

    private bool HasRecentData => _sender.HasRecentMessages && (HasDataToDeliver?.Invoke() ?? true);

    private bool MustLinger => HasRecentData && IsWaitingForPeers;

    /// <summary>Waits until discovery's peer catalog lists the other participants, for at most 5 s after the broadcast opened.</summary>
    internal ValueTask WaitForFirstCatalogAsync(CancellationToken cancellationToken) =>
        WaitWhileAsync(() => !HasStoppedLingering && _participants.IsAwaitingFirstCatalog, cancellationToken);

    ValueTask ILingeringBroadcast.LingerAsync(TimeSpan limit) => LingerAsync(limit);

    void ILingeringBroadcast.StopLingering() => StopLingering();

    void ILingeringBroadcast.CloseProducer()
    {
        StopLingering();
        _sender.Complete();
    }

    private ValueTask LingerAsync(TimeSpan limit)
    {
        var deadline = _context.Now + TimeMath.Min(limit, StreamParticipants.MaxWaitTime);
        return WaitWhileAsync(() => _context.Now < deadline && MustLinger, CancellationToken.None);
    }

    private async ValueTask WaitWhileAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        Signal? delaySignal = null; // never set; only its timeout is used
        while (condition())
        {
            delaySignal ??= new Signal(_context.Scheduler, _context.TimeProvider);
            await delaySignal.WaitAsync(StreamParticipants.PollInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Stops waiting for peers. Warns if a peer never connected, because it has missed the recent messages and cannot detect that.</summary>
    private void StopLingering()
    {
        if (Interlocked.Exchange(ref _hasStoppedLingering, 1) != 0)
            return;
        _router.Close(); // completes pending subscriptions, because no more messages will be received
        if (!HasRecentData)
            return;
        if (_participants.GetNeverConnectedPeers() is [var peer, ..] unreachedPeers)
            BroadcastLog.Undelivered(_context.Logger, Name, unreachedPeers.Count, peer);
        else if (_participants.IsIsolated)
            BroadcastLog.UndeliveredInIsolation(_context.Logger, Name);
    }
}
