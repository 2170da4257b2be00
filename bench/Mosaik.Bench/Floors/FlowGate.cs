

namespace Mosaik.Bench.Floors;

/// <summary>
/// Limits how far a UDP sender runs ahead of its receiver, because dropped datagrams would understate the machine's throughput. At the
/// limit, the sender sleeps until the backlog has halved, so waiting uses no CPU time.
/// </summary>
internal sealed class FlowGate
{
    // Half the capacity of the smallest receive buffer.
    private const long MaxAhead = 1024 * NativeUdp.DatagramSize;

    private const int MaxIdleSteps = 10;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly object _waiting = new();
    private long _sent;
    private long _received;
    private bool _isWaiting;

    public long Sent => Volatile.Read(ref _sent);

    public long Received => Volatile.Read(ref _received);

    /// <summary>The sender calls this before each send. Returns false if the receiver has stalled.</summary>
    public bool TrySend(int bytes)
    {
        if (_sent - Volatile.Read(ref _received) > MaxAhead && !WaitForHalf())
            return false;
        Volatile.Write(ref _sent, _sent + bytes);
        return true;
    }

    /// <summary>The receiver calls this after each receive.</summary>
    public void OnReceived(int bytes)
    {
        // A full fence prevents a lost wake-up: the sender sets _isWaiting and then reads _received, and this method does the reverse.
        Interlocked.Exchange(ref _received, _received + bytes);
        if (!Volatile.Read(ref _isWaiting) || _received < Volatile.Read(ref _sent) - (MaxAhead / 2))
            return;
        lock (_waiting)
        {
            _isWaiting = false;
            Monitor.Pulse(_waiting);
        }
    }

    private bool WaitForHalf()
    {
        lock (_waiting)
        {
            Interlocked.Exchange(ref _isWaiting, true);
            var (seen, idle) = (0L, 0);
            while (_isWaiting && _sent - Volatile.Read(ref _received) > MaxAhead / 2)
            {
                if (Monitor.Wait(_waiting, PollInterval))
                    continue;
                // Tolerate several intervals without progress: on a busy machine, the receiver may wait a long time for a CPU.
                idle = Received == seen ? idle + 1 : 0;
                if (idle == MaxIdleSteps)
                    return false;
                seen = Received;
            }

            _isWaiting = false;
            return true;
        }
    }
}
