using Mosaik.Quic.Scheduling;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Receives from a socket with blocking calls on a dedicated thread.</summary>
/// <remarks>
/// <para>Each iteration has four steps: wait for a datagram, receive the datagrams queued behind it, run the continuations of the
/// application reads that those datagrams completed, and call OnDrained so that the endpoint sends its responses. At high packet rates the
/// thread waits by polling instead of blocking (<see cref="AdaptivePolling"/>).</para>
/// <para>A continuation is user code and may block this thread. The <see cref="ReceiveSupervisor"/> then starts a replacement thread, which
/// takes over the socket and the buffers.</para>
/// <para>If an error stops the loop while the socket is open, the <see cref="IDatagramReceiver"/> is notified.</para>
/// </remarks>
internal sealed class ReceiveLoop : IDisposable
{
    /// <summary>The maximum number of 64 KiB buffers that can be queued while the endpoint is busy.</summary>
    private const int PoolCapacity = 16;

    /// <summary>The number of buffers passed to one receive call. Each buffer can hold several coalesced datagrams.</summary>
    private const int BuffersPerCall = 4;

    private readonly SystemSocket _socket;
    private readonly IDatagramReceiver _receiver;
    private readonly TimeSpan _busyPollDuration;
    private readonly Action _onBacklog;
    private readonly DatagramPool _pool = new(PoolCapacity);
    private readonly ReceivedDatagrams[] _rentedBuffers = new ReceivedDatagrams[BuffersPerCall];
    private readonly ReceivedDatagrams[] _filledBuffers = new ReceivedDatagrams[BuffersPerCall];
    private readonly ReceiveSupervisor _supervisor;
    private int _rentedCount;
    private volatile bool _isClosing;

    /// <summary>Starts the receive thread for a bound socket. It polls for up to <paramref name="busyPollDuration"/> before blocking.</summary>
    /// <remarks>The thread calls <paramref name="onBacklog"/> when more datagrams were waiting than one call receives.</remarks>
    public ReceiveLoop(SystemSocket socket, IDatagramReceiver receiver, string threadName, TimeSpan busyPollDuration, Action onBacklog)
    {
        _onBacklog = onBacklog;
        _socket = socket;
        _receiver = receiver;
        _busyPollDuration = busyPollDuration;
        _supervisor = new ReceiveSupervisor(StartThread, $"{threadName} watch", ReceiveSchedulingPolicy.WatchdogInterval);
        _supervisor.Start();

        Thread StartThread(long generation)
        {
            var thread = new Thread(() => Run(generation)) { IsBackground = true, Name = threadName };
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

    /// <summary>Runs one receive thread. The generation is 0 for the first thread, and increases with each replacement.</summary>
    private void Run(long generation)
    {
        var clock = TimeProvider.System;
        var isOpen = true;
        // The supervisor started this thread because the previous thread is stuck in an application continuation. Make its overdue
        // OnDrained call, which lets the endpoint send its responses.
        if (generation > 0)
            _receiver.OnDrained();
        var polling = new AdaptivePolling(_busyPollDuration);
        var lastArrivalAt = clock.GetTimestamp();
        while (isOpen && !_isClosing)
        {
            var datagramCount = 0;
            var filledAllBuffers = false;
            while (isOpen && datagramCount == 0 && clock.GetElapsedTime(lastArrivalAt) < polling.PollTime)
                isOpen = TryReceive(canBlock: false, out datagramCount, out filledAllBuffers);
            if (isOpen && datagramCount == 0)
                isOpen = TryReceive(canBlock: true, out datagramCount, out filledAllBuffers);
            var start = clock.GetTimestamp();
            if (filledAllBuffers)
                _onBacklog();
            // If a call did not fill all buffers, the socket is empty.
            while (isOpen && filledAllBuffers && ReceiveSchedulingPolicy.ShouldKeepDraining(datagramCount, clock.GetElapsedTime(start)))
            {
                isOpen = TryReceive(canBlock: false, out var additionalCount, out filledAllBuffers);
                datagramCount += additionalCount;
            }

            if (datagramCount > 0)
            {
                polling.OnDatagramsReceived(datagramCount, clock.GetElapsedTime(lastArrivalAt, start));
                lastArrivalAt = start;
            }

            // Run the application's continuation before sending. This lowers read latency, and lets the ACK share a packet with the
            // application's response.
            var isStillReceiveThread = true;
            if (ContinuationChain.EndCollecting() is { } continuation)
                isStillReceiveThread = _supervisor.RunInline(generation, continuation);
            if (datagramCount > 0)
                _receiver.OnDrained();
            if (!isStillReceiveThread)
                return; // the replacement thread owns the buffers now
        }

        while (_rentedCount > 0)
            _rentedBuffers[--_rentedCount].Release();
    }

    /// <summary>Makes one receive call and delivers its datagrams. Returns false if the loop must exit.</summary>
    private bool TryReceive(bool canBlock, out int datagramCount, out bool filledAllBuffers)
    {
        (datagramCount, filledAllBuffers) = (0, false);
        if (!TryRent())
            return false;
        int filledCount;
        try
        {
            filledCount = _socket.Receive(_rentedBuffers.AsSpan(0, _rentedCount), canBlock);
        }
        catch (Exception e) // the endpoint must learn of any error that stops receiving
        {
            if (!_isClosing)
                _receiver.OnFailed(e);
            return false;
        }

        filledAllBuffers = filledCount == _rentedCount;
        var batchLength = CollectBatch(filledCount, ref datagramCount);
        if (batchLength == 0)
        {
            // Closing the socket can end a blocked call with what looks like an empty datagram.
            var wasWokenByClose = datagramCount != 0 && _isClosing;
            return !wasWokenByClose;
        }
        // Collect the continuations of the reads that this batch completes, so that Run can execute them on this thread.
        if (_supervisor.CanRunInline)
            ContinuationChain.BeginCollecting(_supervisor.Batch);
        _receiver.OnReceivedBatch(_filledBuffers.AsSpan(0, batchLength));
        return true;
    }

    /// <summary>Rents buffers from the pool, blocking only for the first.</summary>
    private bool TryRent()
    {
        if (_rentedCount == 0)
        {
            if (_pool.Rent() is not { } first)
                return false;
            _rentedBuffers[_rentedCount++] = first;
        }

        while (_rentedCount < BuffersPerCall && _pool.TryRent() is { } next)
            _rentedBuffers[_rentedCount++] = next;
        return true;
    }

    /// <summary>
    /// Moves the buffers with data to the batch and returns their number. Unfilled, empty and invalid (negative length) buffers are kept
    /// for the next call.
    /// </summary>
    private int CollectBatch(int filledCount, ref int datagramCount)
    {
        var (count, unusedCount) = (0, 0);
        for (var i = 0; i < _rentedCount; i++)
        {
            var buffer = _rentedBuffers[i];
            if (i >= filledCount || buffer.Length <= 0)
            {
                if (i < filledCount && buffer.Length == 0)
                    datagramCount++; // an empty datagram is counted but not delivered
                _rentedBuffers[unusedCount++] = buffer;
                continue;
            }

            // The OS may coalesce several datagrams of SegmentSize bytes into one buffer. The last one may be shorter.
            datagramCount += (buffer.Length + buffer.SegmentSize - 1) / buffer.SegmentSize;
            _filledBuffers[count++] = buffer;
        }

        _rentedCount = unusedCount;
        return count;
    }
}
