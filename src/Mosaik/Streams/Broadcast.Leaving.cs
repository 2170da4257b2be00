using Mosaik.Primitives;
using Mosaik.Streams.Driver.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.Streams;

/// <content>Delays shutdown (lingers) until peers that are still connecting have received recent messages.</content>
public sealed partial class Broadcast<T> : ILingering
{
    private static readonly TimeSpan MaxLingerTime = TimeSpan.FromSeconds(2), PollInterval = TimeSpan.FromMilliseconds(20);

    private int _hasEnded;

    /// <summary>
    /// Returns whether any message was sent that is worth delaying shutdown for. A component that also sends greetings or heartbeats sets
    /// this callback to exclude them. If null, any recent message delays shutdown.
    /// </summary>
    internal Func<bool>? HasDataToDeliver { get; set; }

    /// <inheritdoc cref="BroadcastParticipants.Expected"/>
    internal List<PeerId> ExpectedPeers => _participants.Expected();

    /// <inheritdoc cref="BroadcastParticipants.Unreachable"/>
    internal List<PeerId> UnreachablePeers => _participants.Unreachable();

    /// <inheritdoc cref="BroadcastParticipants.IsIsolated"/>
    internal bool IsIsolated => _participants.IsIsolated;

    bool ILingering.IsDisposed => _isDisposed;

    bool ILingering.MustLinger => MustLinger;

    private bool HasEnded => Volatile.Read(ref _hasEnded) != 0;

    private bool AwaitsPeers => !HasEnded && (_participants.IsAwaitingFirstCatalog || _participants.Expected().Count > 0);

    private bool HasRecentData => _sender.HasRecent && HasDataToDeliver?.Invoke() != false;

    private bool MustLinger => HasRecentData && AwaitsPeers;

    /// <summary>Waits until the catalog lists the other participants, for at most 5 s after the broadcast was opened.</summary>
    internal ValueTask WaitForFirstContactAsync(CancellationToken cancellationToken) =>
        WaitWhileAsync(() => !HasEnded && _participants.IsAwaitingFirstCatalog, cancellationToken);

    ValueTask ILingering.LingerAsync(TimeSpan limit) => LingerAsync(limit);

    void ILingering.StopLingering() => StopLingering();

    void ILingering.Release()
    {
        StopLingering();
        _sender.Complete();
    }

    private ValueTask LingerAsync(TimeSpan limit)
    {
        var until = _context.Now + (limit < MaxLingerTime ? limit : MaxLingerTime);
        return WaitWhileAsync(() => _context.Now < until && MustLinger, CancellationToken.None);
    }

    /// <summary>
    /// Polls a condition. Polling is used because the wait is short and depends on the catalog, the connections and several deadlines.
    /// </summary>
    private async ValueTask WaitWhileAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        for (Signal? pause = null; condition();)
            await (pause ??= new Signal(_context.Scheduler, _context.TimeProvider)).WaitAsync(PollInterval, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Stops lingering. Logs a warning if a peer never connected, because that peer has missed the recent messages and cannot detect the
    /// loss.
    /// </summary>
    private void StopLingering()
    {
        if (Interlocked.Exchange(ref _hasEnded, 1) != 0)
            return;
        _router.Close();
        if (!HasRecentData)
            return;
        if (_participants.NeverConnected() is [var peer, ..] missed)
            BroadcastLog.Undelivered(_context.Logger, Name, missed.Count, peer);
        else if (_participants.IsIsolated)
            BroadcastLog.UndeliveredInIsolation(_context.Logger, Name);
    }
}
