using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Throttles connection attempts according to a <see cref="DialBudget"/>. Once an unresponsive peer's budget is used up, further attempts
/// wait. They resume early if an attempt succeeds or the peer connects to this node.
/// </summary>
internal sealed class DialThrottle(TimeProvider timeProvider, TaskScheduler scheduler)
{
    /// <summary>
    /// A caller that has waited this long stops competing for the budget, because the rest of its 10 s connect timeout may be too short to
    /// get a response. It then waits until it is canceled or woken, for example because the peer has connected.
    /// </summary>
    private static readonly TimeSpan MaxQueueTime = TimeSpan.FromSeconds(7);

    private readonly Lock _lock = new();
    private readonly DialBudget _budget = new();
    private readonly HashSet<(PeerId Peer, Signal Wake)> _waiters = []; // an entry lasts only for the few seconds of one connect call
    private readonly long _epoch = timeProvider.GetTimestamp();

    private TimeSpan Now => timeProvider.GetElapsedTime(_epoch);

    /// <summary>Waits until a connection attempt to a peer is allowed: usually immediately, but possibly until cancellation.</summary>
    public async ValueTask WaitAsync(PeerId peer, CancellationToken cancellationToken)
    {
        var cutoff = Now + MaxQueueTime;
        var wake = new Signal(scheduler, timeProvider);
        TimeSpan delay;
        try
        {
            while (!TryReserve(peer, wake, cutoff, out delay))
                await wake.WaitAsync(delay, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _waiters.Remove((peer, wake));
        }

        // The attempt is reserved, but the limit across all peers may still delay it. A new signal is never set, so this is a plain sleep.
        if (delay > TimeSpan.Zero)
            await new Signal(scheduler, timeProvider).WaitAsync(delay, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Tries to reserve an additional attempt in parallel with a pending one.</summary>
    public bool TryReserveAdditional(PeerId peer)
    {
        var now = Now;
        lock (_lock)
            return _budget.TryReserveAdditional(peer, now);
    }

    public void Refund()
    {
        lock (_lock)
            _budget.Refund();
    }

    public void OnSuccess(PeerId peer)
    {
        lock (_lock)
        {
            _budget.OnSuccess(peer);
            Wake(peer);
        }
    }

    public void OnInboundConnection(PeerId peer)
    {
        var now = Now;
        lock (_lock)
        {
            _budget.OnInboundConnection(peer, now);
            Wake(peer);
        }
    }

    public void OnLocalAddressChanged()
    {
        lock (_lock)
        {
            _budget.OnLocalAddressChanged();
            foreach (var waiter in _waiters)
                waiter.Wake.Set();
        }
    }

    private void Wake(PeerId peer)
    {
        foreach (var waiter in _waiters)
        {
            if (waiter.Peer == peer)
                waiter.Wake.Set();
        }
    }

    /// <param name="peer">The peer.</param>
    /// <param name="wake">Signaled when the caller should retry before the wait has elapsed.</param>
    /// <param name="cutoff">The time after which the caller retries only when signaled.</param>
    /// <param name="delay">On success, the delay before connecting. Otherwise, the delay before retrying.</param>
    private bool TryReserve(PeerId peer, Signal wake, TimeSpan cutoff, out TimeSpan delay)
    {
        var now = Now;
        lock (_lock)
        {
            delay = _budget.GetPeerDelay(peer, now);
            if (delay == TimeSpan.Zero)
            {
                delay = _budget.Reserve(peer, now);
                return true;
            }

            _waiters.Add((peer, wake));
        }

        if (now + delay > cutoff)
            delay = Timeout.InfiniteTimeSpan;
        return false;
    }
}
