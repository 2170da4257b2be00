using Mosaik.Groups.Protocol.Traces;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>
/// Sends the trace context of this node's commands to other members. Delivery is best effort: it uses a separate protocol, after the
/// commands have been sent.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class TraceTeller(LocalNode local, GroupsContext context) : IAsyncDisposable
{
    private static readonly TimeSpan FarewellTime = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, TraceLine> _lines = [];
    private readonly TaskSet _tasks = new(context.Scheduler);
    private readonly CancellationTokenSource _stop = new(); // not disposed, because the flush deadline may cancel it late
    private bool _isLeaving;

    /// <summary>Queues a record for the other members of a group.</summary>
    /// <returns>The number of members for which it was dropped because their queue is full.</returns>
    public int Tell(GroupBonds members, in TraceNote note)
    {
        var dropped = 0;
        foreach (var member in members)
        {
            if (member.IsExtended && !TryTell(member.PeerId, note)) // Rust nodes do not know the protocol
                dropped++;
        }

        return dropped;
    }

    /// <summary>Briefly tries to send the queued records before the node leaves, and ignores new records.</summary>
    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            _isLeaving = true;
            foreach (var line in _lines.Values)
                line.Finish();
        }

        // If a member does not receive the records in time, it reports the affected commands as separate traces.
        using var deadline = new Deadline(context.TimeProvider, FarewellTime, "Sending trace context", null, null, cancellationToken);
        using var cut = deadline.Token.UnsafeRegister(static stop => ((CancellationTokenSource)stop!).Cancel(), _stop); // the state is _stop
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        lock (_lock)
            _isLeaving = true;
        _stop.Cancel();
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    private bool TryTell(PeerId peer, in TraceNote note)
    {
        lock (_lock)
        {
            if (_isLeaving)
                return true;
            if (!_lines.TryGetValue(peer, out var line))
            {
                line = new TraceLine(peer, context, OpenAsync);
                _lines.Add(peer, line);
                _tasks.Start(() => RunAsync(line));
            }

            return line.TryAdd(note);
        }
    }

    private ValueTask<Link> OpenAsync(PeerId peer, CancellationToken cancellationToken) =>
        local.OpenLinkAsync(WireProtocol.Traces, peer, local.Termination, cancellationToken);

    private async Task RunAsync(TraceLine line)
    {
        bool isOver;
        do
        {
            await line.RunAsync(_stop.Token).ConfigureAwait(false);
            lock (_lock)
            {
                isOver = _stop.IsCancellationRequested || !line.HasNotes;
                if (isOver)
                    _lines.Remove(line.Peer);
            }
        }
        while (!isOver);
    }
}
