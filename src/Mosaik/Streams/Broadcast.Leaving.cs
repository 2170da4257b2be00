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
    /// Returns whether anything was sent that other nodes must receive. Set by owners that also send greetings or heartbeats. If null,
    /// every message counts.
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

    private bool AwaitsPeers => !HasEnded && (_participants.AwaitsFirstContact || _participants.Expected().Count > 0);

    private bool HasRecentData => _sender.HasRecent && HasDataToDeliver?.Invoke() != false;

    private bool MustLinger => HasRecentData && AwaitsPeers;

    /// <summary>Waits until the catalog lists the other participants, for at most 5 s after the broadcast was opened.</summary>
    internal ValueTask WaitForFirstContactAsync(CancellationToken cancellationToken) =>
        WaitWhileAsync(() => !HasEnded && _participants.AwaitsFirstContact, cancellationToken);

    ValueTask ILingering.LingerAsync(TimeSpan limit) => LingerAsync(limit);

    void ILingering.End() => End();

    void ILingering.Release()
    {
        End();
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

    /// <summary>Stops waiting for listeners, and warns if recent messages did not reach a peer that cannot detect the gap.</summary>
    private void End()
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
