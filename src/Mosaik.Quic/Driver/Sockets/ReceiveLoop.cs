using Mosaik.Quic.Turns;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Receives from a socket with blocking calls on a dedicated thread.</summary>
/// <remarks>
/// Each receive call blocks until a datagram arrives and also returns further queued datagrams, which are processed as one batch. At high
/// packet rates the thread polls instead of blocking (<see cref="AdaptivePolling"/>). When a datagram completes an application's pending
/// read, the read's continuation may run inline on this thread (<see cref="ReceiveSupervisor"/>). If an error stops the loop while the
/// socket is open, the <see cref="IDatagramReceiver"/> is notified.
/// </remarks>
internal sealed class ReceiveLoop : IDisposable
{
    /// <summary>The maximum number of 64 KiB buffers that can be queued while the endpoint is busy.</summary>
    private const int PoolCapacity = 16;

    /// <summary>The number of buffers passed to one receive call. Each buffer can hold several coalesced datagrams.</summary>
    private const int BuffersPerCall = 4;

    private readonly SystemSocket _socket;
    private readonly IDatagramReceiver _receiver;
    private readonly TimeSpan _busyPolling;
    private readonly DatagramPool _pool = new(PoolCapacity);
    private readonly ReceivedDatagrams[] _buffers = new ReceivedDatagrams[BuffersPerCall];
    private readonly ReceivedDatagrams[] _batch = new ReceivedDatagrams[BuffersPerCall];
    private readonly ReceiveSupervisor _supervisor;
    private int _rented;
    private volatile bool _isClosing;

    /// <summary>Starts the receive thread.</summary>
    /// <param name="socket">A bound socket.</param>
    /// <param name="receiver">Handles the datagrams.</param>
    /// <param name="name">The name of the thread.</param>
    /// <param name="busyPolling">How long to poll for the next datagram before blocking.</param>
    public ReceiveLoop(SystemSocket socket, IDatagramReceiver receiver, string name, TimeSpan busyPolling)
    {
        (_socket, _receiver, _busyPolling) = (socket, receiver, busyPolling);
        _supervisor = new ReceiveSupervisor(StartThread, $"{name} watch", ArrivalPolicy.WatchInterval);
        _supervisor.Start();

        Thread StartThread(long generation)
        {
            var thread = new Thread(() => Run(generation)) { IsBackground = true, Name = name };
            thread.UnsafeStart(); // do not capture the caller's execution context
            return thread;
        }
    }

    /// <summary>Signals the loop to exit. Call before closing the socket.</summary>
    public void Stop() => _isClosing = true;

    /// <summary>Waits for the loop to exit. Call after closing the socket.</summary>
    public void Dispose()
    {
        _pool.Dispose();
        _supervisor.Dispose();
    }

    private void Run(long generation)
    {
        var clock = TimeProvider.System;
        var isOpen = true;
        // This is a replacement thread. The previous thread is stuck in an application continuation and has not called OnDrained yet.
        if (generation > 0)
            _receiver.OnDrained();
        var polling = new AdaptivePolling(_busyPolling);
        var last = clock.GetTimestamp();
        while (isOpen && !_isClosing)
        {
            var (datagrams, isFull) = (0, false);
            while (isOpen && datagrams == 0 && clock.GetElapsedTime(last) < polling.PollTime)
                isOpen = TryReceive(mayWait: false, out datagrams, out isFull);
            if (isOpen && datagrams == 0)
                isOpen = TryReceive(mayWait: true, out datagrams, out isFull);
            var start = clock.GetTimestamp();
            // If a call did not fill all buffers, the socket is empty.
            while (isOpen && isFull && ArrivalPolicy.ShouldKeepDraining(datagrams, clock.GetElapsedTime(start)))
            {
                isOpen = TryReceive(mayWait: false, out var more, out isFull);
                datagrams += more;
            }

            if (datagrams > 0)
            {
                polling.OnArrived(datagrams, clock.GetElapsedTime(last, start));
                last = start;
            }

            // Run the application's continuation before sending. This lowers read latency, and lets the ACK share a packet with the
            // application's response.
            var isStillReceiver = ContinuationChain.EndCollecting() is not { } continuation || _supervisor.Run(generation, continuation);
            if (datagrams > 0)
                _receiver.OnDrained();
            if (!isStillReceiver)
                return; // the replacement thread owns the buffers now
        }

        while (_rented > 0)
            _buffers[--_rented].Release();
    }

    /// <summary>Makes one receive call and delivers its datagrams. Returns false if the loop must exit.</summary>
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
        catch (Exception e) // the endpoint must learn of any error that stops receiving
        {
            if (!_isClosing)
                _receiver.OnFailed(e);
            return false;
        }

        isFull = received == _rented;
        var count = CollectBatch(received, ref datagrams);
        if (count == 0)
            return datagrams == 0 || !_isClosing; // closing the socket can look like an empty datagram
        if (_supervisor.CanRunInline)
            ContinuationChain.BeginCollecting();
        _receiver.OnReceivedBatch(_batch.AsSpan(0, count));
        return true;
    }

    /// <summary>Rents buffers from the pool, blocking only for the first.</summary>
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

    /// <summary>Moves the buffers with data to the batch and keeps the others for the next call.</summary>
    private int CollectBatch(int received, ref int datagrams)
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
