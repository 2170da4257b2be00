using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>A gossip fake that lets a test raise topic events and inspect broadcasts and joins.</summary>
internal sealed class FakeGossip(DiscoveryWorld world) : IGossip
{
    private readonly SortedSet<PeerId> _neighbors = [];
    private Topic? _topic;

    /// <summary>What was broadcast, oldest first.</summary>
    public List<byte[]> Broadcasts { get; } = [];

    /// <summary>The time of each broadcast.</summary>
    public List<TimeSpan> BroadcastAt { get; } = [];

    public List<(TimeSpan At, PeerId[] Peers)> Joins { get; } = [];

    public int Subscriptions { get; private set; }

    public bool HasLeft { get; private set; }

    public bool IsDisposed { get; private set; }

    /// <summary>Whether a subscription fails.</summary>
    public bool Refuses { get; set; }

    private TimeSpan Now => world.Scheduler.Now;

    public EndpointAddress? Address { get; private set; }

    public void Start()
    {
    }

    public ValueTask<IGossipTopic> SubscribeAsync(
        TopicId topic, IReadOnlyCollection<PeerId> bootstrap, CancellationToken cancellationToken = default)
    {
        Subscriptions++;
        if (Refuses)
            throw new NetworkClosedException();
        _topic = new Topic(this, world.Scheduler);
        return new ValueTask<IGossipTopic>(_topic);
    }

    public void OnAddressChanged(EndpointAddress address) => Address = address;

    public ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        HasLeft = true;
        return ValueTask.CompletedTask;
    }

    public ValueTask DisposeAsync()
    {
        IsDisposed = true;
        EndTopic();
        return ValueTask.CompletedTask;
    }

    public void Up(PeerId peer)
    {
        _neighbors.Add(peer);
        Post(new GossipEvent.NeighborUp(peer));
    }

    public void Down(PeerId peer)
    {
        _neighbors.Remove(peer);
        Post(new GossipEvent.NeighborDown(peer));
    }

    /// <summary>Replaces the neighbors and raises only a Lagged event.</summary>
    public void Lag(params PeerId[] neighbors)
    {
        _neighbors.Clear();
        _neighbors.UnionWith(neighbors);
        Post(new GossipEvent.Lagged(3000));
    }

    public void Receive(byte[] content, PeerId hop) => Post(new GossipEvent.Received(content, GossipScope.FromSwarmRound(1), hop));

    public void EndTopic()
    {
        _neighbors.Clear();
        _topic?.Events.Complete();
    }

    private void Post(GossipEvent item) => _topic!.Events.Post(item); // the test has waited for the subscription

    private sealed class Topic(FakeGossip owner, TaskScheduler scheduler) : IGossipTopic
    {
        public IReadOnlyCollection<PeerId> Neighbors => [.. owner._neighbors];

        public int MaxContentBytes => 4057;

        public GossipEvents Events { get; } = new(65_536, scheduler, static () => { });

        public ValueTask BroadcastAsync(ReadOnlyMemory<byte> content, GossipScope scope, CancellationToken cancellationToken = default)
        {
            Assert.True(scope.IsSwarm);
            Assert.InRange(content.Length, 1, MaxContentBytes);
            owner.Broadcasts.Add(content.ToArray());
            owner.BroadcastAt.Add(owner.Now);
            return ValueTask.CompletedTask;
        }

        public ValueTask JoinPeersAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default)
        {
            owner.Joins.Add((owner.Now, [.. peers]));
            return ValueTask.CompletedTask;
        }

        public ValueTask CancelJoinsAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default) =>
            ValueTask.CompletedTask;

        public void Dispose() => Events.Dispose();
    }
}
