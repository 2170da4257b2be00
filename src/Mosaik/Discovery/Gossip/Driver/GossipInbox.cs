using System.Diagnostics.CodeAnalysis;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The gossip loop's input: four bounded queues of different priority that share one wake-up signal.</summary>
internal sealed class GossipInbox(GossipOptions options, TaskScheduler scheduler)
{
    private const int AcceptQueueCapacity = 256;
    private const int DialResultCapacity = 64;

    private readonly Mailbox<Action>[] _lanes =
    [
        new Mailbox<Action>(AcceptQueueCapacity, scheduler),
        new Mailbox<Action>(options.CommandQueueCapacity, scheduler),
        new Mailbox<Action>(DialResultCapacity, scheduler),
    ];
    private readonly Mailbox<InboundGossip> _inbound = new(options.InboundQueueCapacity, scheduler);
    private readonly Signal _signal = new(scheduler);

    /// <summary>The action queues, in processing order. Received messages are processed after them.</summary>
    public enum Lane
    {
        /// <summary>Newly accepted connections and shutdown requests.</summary>
        Lifecycle,

        /// <summary>Calls made through topic handles.</summary>
        Commands,

        /// <summary>The results of outbound connection attempts.</summary>
        DialResults,
    }

    /// <summary>Posts an item, waiting while the queue is full. Returns false if the loop has exited.</summary>
    public ValueTask<bool> PostAsync(Lane lane, Action action, CancellationToken cancellationToken = default) =>
        PostAsync(_lanes[(int)lane], action, cancellationToken);

    /// <inheritdoc cref="PostAsync(Lane, Action, CancellationToken)"/>
    public ValueTask<bool> PostAsync(in InboundGossip inbound) => PostAsync(_inbound, inbound, CancellationToken.None);

    public bool TryTake(Lane lane, [MaybeNullWhen(false)] out Action action) => _lanes[(int)lane].TryRead(out action);

    public bool TryTake(out InboundGossip inbound) => _inbound.TryRead(out inbound);

    public void Wake() => _signal.Set();

    /// <summary>Waits until an item is posted or <see cref="Wake"/> is called.</summary>
    public ValueTask<bool> WaitAsync() => _signal.WaitAsync();

    /// <summary>Rejects all further posts.</summary>
    public void Complete()
    {
        foreach (var lane in _lanes)
            lane.Complete();
        _inbound.Complete();
        _signal.Set();
    }

    private ValueTask<bool> PostAsync<T>(Mailbox<T> queue, T item, CancellationToken cancellationToken)
    {
        var result = queue.PostAsync(item, cancellationToken);
        if (!result.IsCompletedSuccessfully)
            return WakeAfterPostAsync(result);
        _signal.Set();
        return result;
    }

    private async ValueTask<bool> WakeAfterPostAsync(ValueTask<bool> postTask)
    {
        var result = await postTask.ConfigureAwait(false);
        _signal.Set();
        return result;
    }
}
