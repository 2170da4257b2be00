using System.Globalization;
using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>Tests how outgoing messages are batched into writes.</summary>
public sealed class GossipSendQueueTests
{
    private const int Capacity = 8;

    private readonly SimulationScheduler _world = new();
    private readonly GossipSendQueue _queue;
    private readonly List<string> _taken = [];
    private readonly Task _sender;

    public GossipSendQueueTests()
    {
        _queue = new GossipSendQueue(Capacity, TimeSpan.FromMilliseconds(10), _world, _world.TimeProvider);
        _sender = _world.Start(async () =>
        {
            var items = new List<GossipSendQueue.Item>();
            while (await _queue.DequeueBatchAsync(items))
            {
                var kinds = items.Select(static i => i.Message?.Kind.ToString() ?? "mark");
                _taken.Add(string.Create(
                    CultureInfo.InvariantCulture, $"{_world.Now.TotalMilliseconds} ms: {string.Join(' ', kinds)}"));
                items.Clear();
            }
        });
        Advance(1);
    }

    [Fact]
    public void Consecutive_broadcasts_are_batched()
    {
        Put(GossipMessageKind.Gossip);
        Advance(3);
        Put(GossipMessageKind.Gossip);
        Advance(3);
        Put(GossipMessageKind.IHave);
        Advance(20);
        Put(GossipMessageKind.Prune);
        Advance(1);
        Assert.Equal(["1 ms: Gossip", "11 ms: Gossip IHave", "27 ms: Prune"], _taken);
    }

    [Fact]
    public void Membership_and_the_end_of_streams_do_not_wait()
    {
        Put(GossipMessageKind.Gossip);
        Advance(2);
        Put(GossipMessageKind.Gossip);
        Advance(2);
        Put(GossipMessageKind.Neighbor);
        Advance(1);
        Put(GossipMessageKind.Graft);
        Advance(1);
        _queue.EnqueueFinishMarker();
        Advance(1);
        Assert.Equal(["1 ms: Gossip", "5 ms: Gossip Neighbor", "7 ms: Graft mark"], _taken);
    }

    [Fact]
    public void A_half_full_queue_is_flushed_immediately()
    {
        Put(GossipMessageKind.Gossip);
        Advance(1);
        for (var i = 0; i < Capacity / 2; i++)
            Put(GossipMessageKind.Gossip);
        Advance(1);
        Assert.Equal(["1 ms: Gossip", "2 ms: Gossip Gossip Gossip Gossip"], _taken);
        Assert.Equal(1 + (Capacity / 2), _queue.DequeuedCount);
    }

    [Fact]
    public void Completing_the_queue_wakes_a_sender_that_is_batching()
    {
        Put(GossipMessageKind.Gossip);
        Advance(1);
        Put(GossipMessageKind.Gossip);
        Advance(1);
        Assert.False(_sender.IsCompleted);
        _queue.Complete();
        Advance(1);
        Assert.True(_sender.IsCompletedSuccessfully);
        Assert.Single(_taken);
        Assert.Equal(0, _world.PendingTimers);
    }

    private void Put(GossipMessageKind kind) => Assert.True(_queue.Enqueue(new OutboundGossip(Peers.Topic, kind, [])));

    private void Advance(int milliseconds) => _world.RunFor(TimeSpan.FromMilliseconds(milliseconds));
}
