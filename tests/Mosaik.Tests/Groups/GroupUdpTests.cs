using System.Net;
using Mosaik.Groups;
using Mosaik.Tests.Groups.Conformance;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups;

/// <summary>Groups on real QUIC over UDP and the real clock: bonds, calls, a change of leader, catching up.</summary>
public sealed class GroupUdpTests
{
    private static readonly TimeSpan Limit = BusyMachine.Timeout;

    private static readonly GroupOptions ShortTimeouts = new()
    {
        Consensus = new ConsensusOptions
        {
            ElectionTimeout = TimeSpan.FromMilliseconds(800),
            ElectionTimeoutJitter = TimeSpan.FromMilliseconds(400),
            BootstrapDelay = TimeSpan.FromMilliseconds(500),
            ForwardTimeout = TimeSpan.FromSeconds(20),
            QueryTimeout = TimeSpan.FromSeconds(20),
        },
    };

    /// <summary>Timeouts that are long enough that a slow host is not mistaken for a leader failure.</summary>
    private static readonly GroupOptions LongTimeouts = ShortTimeouts with { Consensus = ShortTimeouts.Consensus.Deprioritized(8) };

    [Fact, Slow]
    public async Task Members_replicate_elect_another_leader_and_catch_up()
    {
        var nodes = new List<Network>();
        var groups = new List<CounterGroup>();
        try
        {
            for (var i = 0; i < 3; i++)
                nodes.Add(await StartAsync());
            groups.Add(GroupWorld.Join(nodes[0], options: ShortTimeouts));
            await Within(groups[0].When.IsLeader().WaitAsync(), "the first leader");
            await groups[0].ExecuteManyAsync(Enumerable.Range(1, 50).Select(i => GroupWorld.Increment((uint)i)));
            foreach (var node in nodes[1..])
            {
                groups.Add(GroupWorld.Join(node, options: LongTimeouts));
                await node.SyncWithAsync(nodes[0].Local.Address);
            }

            foreach (var group in groups)
            {
                await Within(group.When.Committed().Reaches(new LogIndex(50)).WaitAsync(), "catching up");
                await Within(group.Bonds.WhenAny(b => b.Count == 2).WaitAsync(), "a full mesh");
                await Within(group.When.Online().WaitAsync(), "online");
            }

            var ids = groups.SelectMany(g => g.Bonds.Select(b => b.Id)).Distinct().ToArray();
            Assert.Equal(3, ids.Length); // both sides of each bond derive the same id from the real TLS exporter
            await ExecuteAsync(groups[1], 7);
            await ExecuteAsync(groups[2], 8);
            Assert.Equal(1290L, (await Within(groups[1].QueryAsync(default, Consistency.Strong), "a strong query")).Result);

            var changes = groups[1..].Select(g => g.When.LeaderChanged()).ToArray();
            await nodes[0].DisposeAsync();
            var leaders = await Task.WhenAll(changes.Select(c => Within(c.WaitAsync(), "another leader")));
            Assert.DoesNotContain(nodes[0].Local.Id, leaders);
            await Within(groups[1].When.Online().WaitAsync(), "online again");
            await ExecuteAsync(groups[1], 10);
            Assert.Equal(1300L, (await groups[1].QueryAsync(default)).Result);
        }
        finally
        {
            foreach (var node in nodes)
                await node.DisposeAsync();
        }
    }

    /// <summary>Retries a command that was not submitted, because a slow host may lose its leader at any time.</summary>
    private static async Task ExecuteAsync(CounterGroup group, uint by)
    {
        while (true)
        {
            try
            {
                await Within(group.ExecuteAsync(GroupWorld.Increment(by)), "an execute");
                return;
            }
            catch (GroupOfflineException error) when (error.Outcome == OfflineOutcome.NotSubmitted)
            {
                await Within(group.When.Online().WaitAsync(), "online");
            }
        }
    }

    private static ValueTask<Network> StartAsync() => ProtocolNode.StartAsync(
        "groups over udp",
        new NetworkOptions { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)], Groups = UdpGroupEnvironment.LongHandshakeTimeout });

    private static async Task<T> Within<T>(ValueTask<T> task, string what)
    {
        try
        {
            return await task.AsTask().WaitAsync(Limit, TimeProvider.System);
        }
        catch (TimeoutException)
        {
            throw new TimeoutException($"not within {Limit}: {what}");
        }
    }

    private static Task<bool> Within(ValueTask task, string what) => Within(Awaited(task), what);

    private static async ValueTask<bool> Awaited(ValueTask task)
    {
        await task;
        return true;
    }
}
