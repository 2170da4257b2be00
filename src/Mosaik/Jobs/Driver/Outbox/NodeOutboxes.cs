using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>Lists the transactional outboxes that are open on a node, so that its work queues can search them. Thread-safe.</summary>
internal sealed class NodeOutboxes
{
    private static readonly ConditionalWeakTable<GroupsContext, NodeOutboxes> ByNode = [];

    private readonly Lock _lock = new();
    private readonly OrderedDictionary<IOutboxStore, Dictionary<string, OutboxLane>> _stores = [];

    /// <summary>The longest time for which a graceful close waits for the forwarding of jobs.</summary>
    public TimeSpan FlushTimeout { get; set; }

    public static NodeOutboxes Of(GroupsContext node) => ByNode.GetValue(node, static _ => new());

    public NodeOutboxes Add(IOutboxStore store)
    {
        lock (_lock)
            _stores.TryAdd(store, new(StringComparer.Ordinal));
        return this;
    }

    public void Remove(IOutboxStore store)
    {
        lock (_lock)
            _stores.Remove(store);
    }

    /// <summary>Frees what the lanes of an empty outbox remember about its rows.</summary>
    public void ForgetRows(IOutboxStore store)
    {
        lock (_lock)
            _stores.GetValueOrDefault(store)?.Values.ToList().ForEach(static lane => lane.ForgetRows());
    }

    public OutboxLane GetLane(IOutboxStore store, string address, GroupsContext node)
    {
        lock (_lock)
        {
            var lanes = _stores.GetValueOrDefault(store) ?? new(StringComparer.Ordinal); // a store may close at any time
            return lanes.TryGetValue(address, out var lane) ? lane : lanes[address] = new(store, address, node);
        }
    }

    public IOutboxStore[] GetStores()
    {
        lock (_lock)
            return [.. _stores.Keys];
    }

    public Task FlushAsync(JobDriver closingQueue) => Task.WhenAll(GetStores().Select(store => store.FlushAsync(closingQueue)));

    public List<OutboxLane> GetLanes(JobDriver queue) =>
        [.. GetStores().SelectMany(store => store.GetAddresses(queue), (store, address) => GetLane(store, address, queue.Context))];
}
