using Mosaik.Groups.Protocol.Traces;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>
/// Sends the trace context of this node's commands to other members. The context is sent after the commands, over a separate protocol, and
/// delivery is best effort.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class TraceRecordSender(LocalNode node, GroupsContext context) : IAsyncDisposable
{
    private static readonly TimeSpan FlushTimeout = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, PeerTraceQueue> _queues = [];
    private readonly TaskSet _tasks = new(context.Scheduler);
    private readonly CancellationTokenSource _cancellation = new(); // not disposed, because the flush deadline may cancel it late
    private bool _isLeaving;

    /// <summary>Queues a record for the other members of a group.</summary>
    /// <returns>The number of members for which the record was dropped because the member's queue was full.</returns>
    public int Send(GroupBonds members, in TraceRecord record)
    {
        var droppedCount = 0;
        foreach (var member in members)
        {
            if (member.IsExtended && !TryEnqueue(member.PeerId, record)) // Rust nodes do not know the protocol
                droppedCount++;
        }

        foreach (var member in members.IndirectMembers)
        {
            if (!TryEnqueue(member.Peer, record))
                droppedCount++;
        }

        return droppedCount;
    }

    /// <summary>Briefly tries to send the queued records before the node leaves, and ignores new records.</summary>
    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            _isLeaving = true;
            foreach (var queue in _queues.Values)
                queue.Finish();
        }

        // A member that does not receive the records in time reports the affected commands as separate traces.
        using var deadline = new Deadline(context.TimeProvider, FlushTimeout, "Sending trace context", cancellationToken: cancellationToken);
        using var registration = deadline.Token.UnsafeRegister(
            static state => ((CancellationTokenSource)state!).Cancel(), _cancellation); // the state is _cancellation
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        lock (_lock)
            _isLeaving = true;
        _cancellation.Cancel();
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    private bool TryEnqueue(PeerId peer, in TraceRecord record)
    {
        lock (_lock)
        {
            if (_isLeaving)
                return true;
            if (!_queues.TryGetValue(peer, out var queue))
            {
                queue = new PeerTraceQueue(peer, context, node);
                _queues.Add(peer, queue);
                _tasks.Start(() => RunAsync(queue));
            }

            return queue.TryAdd(record);
        }
    }

    // The queue's sender returns when it is idle or has failed. Run it again if a record has arrived in the meantime.
    private async Task RunAsync(PeerTraceQueue queue)
    {
        bool isFinished;
        do
        {
            await queue.RunAsync(_cancellation.Token).ConfigureAwait(false);
            lock (_lock)
            {
                isFinished = _cancellation.IsCancellationRequested || !queue.HasRecords;
                if (isFinished)
                    _queues.Remove(queue.Peer);
            }
        }
        while (!isFinished);
    }
}
