using Mosaik.Quic.Turns;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Receives from a socket of any system: one dedicated thread that waits in a call.</summary>
/// <remarks>
/// One call waits for the first datagram and takes what else is there, so that an idle socket is not asked twice, and what
/// arrived together is worked on together; while datagrams come thick, the thread does not sleep between them
/// (<see cref="ArrivalPace"/>). Who waited for the bytes continues on the receiving thread if they are few
/// (<see cref="ReceiveRole"/>). Whatever ends the loop before the socket is closed is told to the receiver.
/// </remarks>
internal sealed class ReceiveLoop : IDisposable
{
    /// <summary>64 KiB buffers that may wait for a busy driver.</summary>
    private const int PoolCapacity = 16;

    /// <summary>Buffers that one call may fill, each with up to a whole coalesced batch.</summary>
    private const int BuffersPerCall = 4;

    private readonly SystemSocket _socket;
    private readonly IDatagramReceiver _receiver;
    private readonly TimeSpan _busyPolling;
    private readonly DatagramPool _pool = new(PoolCapacity);
    private readonly ReceivedDatagrams[] _buffers = new ReceivedDatagrams[BuffersPerCall];
    private readonly ReceivedDatagrams[] _batch = new ReceivedDatagrams[BuffersPerCall];
    private readonly ReceiveRole _role;
    private int _rented;
    private volatile bool _isClosing;

    /// <summary>Begins to receive.</summary>
    /// <param name="socket">The socket, which is bound.</param>
    /// <param name="receiver">Who gets the datagrams.</param>
    /// <param name="name">The name of the thread.</param>
    /// <param name="busyPolling">How long to look for the next datagram before sleeping.</param>
    public ReceiveLoop(SystemSocket socket, IDatagramReceiver receiver, string name, TimeSpan busyPolling)
    {
        (_socket, _receiver, _busyPolling) = (socket, receiver, busyPolling);
        _role = new ReceiveRole(StartThread, $"{name} watch", ArrivalPolicy.WatchInterval);
        _role.Start();

        Thread StartThread(long term)
        {
            var thread = new Thread(() => Run(term)) { IsBackground = true, Name = name };
            thread.UnsafeStart(); // without the context of whoever binds
            return thread;
        }
    }

    /// <summary>Says that the socket is about to be closed, which ends the loop.</summary>
    public void Stop() => _isClosing = true;

    /// <summary>Waits until nothing is received any more. The socket is closed.</summary>
    public void Dispose()
    {
        _pool.Dispose();
        _role.Dispose();
    }

    private void Run(long term)
    {
        var clock = TimeProvider.System;
        var isOpen = true;
        // The thread before this one still runs its reader, and has not come to it.
        if (term > 0)
            _receiver.OnDrained();
        var pace = new ArrivalPace(_busyPolling);
        var last = clock.GetTimestamp();
        while (isOpen && !_isClosing)
        {
            var (datagrams, isFull) = (0, false);
            while (isOpen && datagrams == 0 && clock.GetElapsedTime(last) < pace.Patience)
                isOpen = TryReceive(mayWait: false, out datagrams, out isFull);
            if (isOpen && datagrams == 0)
                isOpen = TryReceive(mayWait: true, out datagrams, out isFull);
            var start = clock.GetTimestamp();
            // A call that found less than it asked for has left nothing behind.
            while (isOpen && isFull && ArrivalPolicy.DrainsOn(datagrams, clock.GetElapsedTime(start)))
            {
                isOpen = TryReceive(mayWait: false, out var more, out isFull);
                datagrams += more;
            }

            if (datagrams > 0)
            {
                pace.OnArrived(datagrams, clock.GetElapsedTime(last, start));
                last = start;
            }

            // Before anything is sent: the reader waits, the peer does not, and what the reader writes takes the
            // acknowledgement along.
            var isMine = PoolTurn.EndCollecting() is not { } continuation || _role.Run(term, continuation);
            if (datagrams > 0)
                _receiver.OnDrained();
            if (!isMine)
                return; // the buffers are another thread's now
        }

        while (_rented > 0)
            _buffers[--_rented].Release();
    }

    /// <summary>One call, and the delivery of what it found. False at the end.</summary>
    private bool TryReceive(bool mayWait, out int datagrams, out bool isFull)
    {
        (datagrams, isFull) = (0, false);
        if (!TryRent())
            return false;
        int received;
        try
        {
            received = _socket.Receive(_buffers.AsSpan(0, _rented), mayWait);
        }
        catch (Exception e) // whatever it is: an endpoint that hears nothing has to know
        {
            if (!_isClosing)
                _receiver.OnFailed(e);
            return false;
        }

        isFull = received == _rented;
        var count = Sort(received, ref datagrams);
        if (count == 0)
            return datagrams == 0 || !_isClosing; // an empty one may be the end
        if (_role.MayRun)
            PoolTurn.BeginCollecting();
        _receiver.OnReceivedTogether(_batch.AsSpan(0, count));
        return true;
    }

    /// <summary>Takes buffers out of the pool. Waits only for the first: the others are worth having, but not worth waiting for.</summary>
    private bool TryRent()
    {
        if (_rented == 0)
        {
            if (_pool.Rent() is not { } first)
                return false;
            _buffers[_rented++] = first;
        }

        while (_rented < BuffersPerCall && _pool.TryRent() is { } next)
            _buffers[_rented++] = next;
        return true;
    }

    /// <summary>Puts what is worth delivering into the batch, and keeps the other buffers.</summary>
    private int Sort(int received, ref int datagrams)
    {
        var (count, kept) = (0, 0);
        for (var i = 0; i < _rented; i++)
        {
            var buffer = _buffers[i];
            if (i >= received || buffer.Length <= 0)
            {
                datagrams += i < received && buffer.Length == 0 ? 1 : 0;
                _buffers[kept++] = buffer;
                continue;
            }

            datagrams += (buffer.Length + buffer.SegmentSize - 1) / buffer.SegmentSize;
            _batch[count++] = buffer;
        }

        _rented = kept;
        return count;
    }
}
