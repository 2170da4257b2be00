using System.Net;
using Mosaik.Streams;
using Mosaik.Streams.Protocol.Broadcasting;
using Mosaik.Testing;

namespace Mosaik.Simulation.Broadcasts;

/// <summary>One run of <see cref="BroadcastsWorldKind"/>.</summary>
internal sealed class BroadcastsWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int Topics = 6;

    private readonly List<Member> _members = [];
    private readonly List<Message> _messages = [];

    private SimulationRandom Random => field ??= RandomOf("plan");

    private List<Member> Running => _members.FindAll(static member => !member.HasCrashed);

    protected override async Task RunAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(1 + Next(30)), loss: 0);
        for (var count = 3 + Next(3); count > 0; count--)
            await StartMemberAsync();
        for (var faults = 4; faults > 0; faults--)
        {
            await PauseAsync(4000);
            await InjectAsync();
        }

        IsStopping = true;
        await DelayAsync(TimeSpan.FromSeconds(3));
        await UntilAsync(() => Missing() is null, 90, "BR-1", "every message has arrived", TimeSpan.FromSeconds(1));
        await CheckSelectivityAsync();
        foreach (var member in _members)
            await member.Node.DisposeAsync();
        await CheckNothingIsLeftAsync();
    }

    protected override string Describe() => Missing() ?? "No message is missing.";

    private static Topic TopicOf(int topic) => Topic.FromName(1, $"topic {topic}");

    private int Next(int bound) => (int)(Random.NextUInt64() % (ulong)bound);

    private Task PauseAsync(int maxMilliseconds) => DelayAsync(TimeSpan.FromMilliseconds(1 + Next(maxMilliseconds)));

    private string? Missing() => _messages
        .SelectMany(static (message, number) => message.Awaiting
            .Where(to => !to.HasCrashed && !message.From.HasCrashed && !to.Gaps.Contains(message.From))
            .Select(to => $"n{to.Index} lacks message {number} of n{message.From.Index}."))
        .FirstOrDefault();

    private async Task StartMemberAsync()
    {
        var node = await StartNodeAsync(NameOf(_members.Count), new NetworkOptions(), []);
        var member = new Member(_members.Count, node, node.Streams.Broadcast<int>("routed", new BroadcastOptions { HasTopics = true }));
        var known = Running;
        _members.Add(member);
        _ = Spawn("a reader", () => ReadAsync(member));
        _ = Spawn("a subscriber", () => SubscribeAsync(member));
        _ = Spawn("a sender", () => SendAsync(member));
        await Task.WhenAll(known.Select(other => SyncAsync(node, other.Node)));
    }

    private async Task InjectAsync()
    {
        var running = Running;
        var victim = running[Next(running.Count)];
        running.Remove(victim);
        var (other, kind) = (running[Next(running.Count)], Next(4));
        Record(victim.Index, "fault", kind);
        if (kind == 0)
        {
            Faults.Count(FaultKind.ProducerCrash);
            victim.HasCrashed = true;
            Transports.Crash(victim.Host);
            victim.Node.Abort();
            await StartMemberAsync();
            return;
        }

        if (kind == 1)
            Transports.Links.Partition([victim.Host], running.Select(static member => member.Host));
        else if (kind == 2)
            Transports.Links.Block(victim.Host, other.Host);
        else
            Transports.Links.Set(victim.Host, other.Host, Links(TimeSpan.FromSeconds(3), loss: 0));
        Faults.Count(kind == 1 ? FaultKind.Partition : FaultKind.OneWay);
        await PauseAsync(6000);
        Transports.Links.Heal();
        Transports.Links.Set(victim.Host, other.Host, null);
    }

    private async Task SubscribeAsync(Member member)
    {
        while (!IsStopping && !member.HasCrashed)
        {
            var topic = Next(Topics);
            if (member.Confirmed.Remove(topic))
            {
                member.Channel.Unsubscribe(TopicOf(topic));
            }
            else
            {
                await ExpectAsync(member.Channel.SubscribeAsync(TopicOf(topic)).AsTask(), 2.6, "BR-4", $"n{member.Index} has subscribed");
                member.Confirmed.Add(topic);

                // The earliest moment at which the guarantee applies is the most likely one to break it.
                var running = Running;
                await PublishAsync(running[Next(running.Count)], topic);
            }

            await PauseAsync(400);
        }
    }

    private async Task SendAsync(Member member)
    {
        while (!IsStopping && !member.HasCrashed)
        {
            var others = Running.FindAll(other => other != member);
            var kind = Next(4);
            if (kind == 0)
            {
                others.RemoveAll(_ => Next(2) == 0);
                await member.Channel.SendToAsync(others.ConvertAll(static other => other.Node.Local.Id), Add(member, others, isExclusive: true));
            }
            else
            {
                await (kind == 1 ? member.Channel.SendAsync(Add(member, others, isExclusive: false)) : PublishAsync(member, Next(Topics)));
            }

            await PauseAsync(400);
        }
    }

    private ValueTask PublishAsync(Member from, int topic, bool isExclusive = false) =>
        from.Channel.PublishAsync([TopicOf(topic)], Add(from, Running.FindAll(to => to != from && to.Confirmed.Contains(topic)), isExclusive));

    private int Add(Member from, List<Member> to, bool isExclusive)
    {
        _messages.Add(new Message(from, to, isExclusive));
        return _messages.Count - 1;
    }

    private async Task ReadAsync(Member member)
    {
        Dictionary<Member, int> last = [];
        await foreach (var received in member.Channel)
        {
            var from = _members.Single(other => other.Node.Local.Id == received.From);
            Record(member.Index, received.IsGap ? "gap" : "message", received.Datum);
            if (received.IsGap)
            {
                member.Gaps.Add(from);
                continue;
            }

            if (received.Datum <= last.GetValueOrDefault(from, -1))
                Fail("BR-2", $"n{member.Index} received message {received.Datum} after {last[from]}");
            last[from] = received.Datum;
            if (!_messages[received.Datum].Awaiting.Remove(member) && _messages[received.Datum].IsExclusive)
                Fail("BR-3", $"n{member.Index} received message {received.Datum}, which was not for it");
        }
    }

    private async Task CheckSelectivityAsync()
    {
        await DelayAsync(TimeSpan.FromSeconds(40)); // outlasts the longest delay before a lost connection is replaced
        var sender = Running[0];
        await PublishAsync(sender, 0); // renews the leases
        await DelayAsync(TimeSpan.FromSeconds(3));
        for (var topic = 0; topic < Topics; topic++)
            await PublishAsync(sender, topic, isExclusive: true);
        await UntilAsync(() => Missing() is null, 5, "BR-1", "the last messages have arrived");
        await DelayAsync(TimeSpan.FromSeconds(1));
    }

    /// <summary>A message, and the nodes that must still receive it. No other node may receive an exclusive message.</summary>
    private sealed record Message(Member From, List<Member> Awaiting, bool IsExclusive);

    private sealed class Member(int index, Network node, Broadcast<int> channel)
    {
        public int Index => index;

        public Network Node => node;

        public IPAddress Host { get; } = node.Local.Endpoint.LocalAddresses[0].Address;

        public Broadcast<int> Channel => channel;

        public HashSet<int> Confirmed { get; } = [];

        public HashSet<Member> Gaps { get; } = [];

        public bool HasCrashed { get; set; }
    }
}
