using Mosaik.Caching.Protocol;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Tests.Caching;

/// <summary>Heartbeats are brief and rare while the nodes agree about the writers.</summary>
public sealed class HeartbeatTests
{
    private readonly CoreNet _net = new CoreNet(CoreNet.Defaults).With(8);

    [Fact]
    public void An_idle_heartbeat_lists_less_than_one_writer_on_average()
    {
        _net.Write(0, 1, 1);
        _net.Run(3);
        var (messages, statuses) = (0, 0);
        _net.Received = (_, message) => (messages, statuses) = (messages + 1, statuses + message.WriterStatuses.Count);
        _net.Run(16);
        Assert.Equal(16 * 8 * 7, messages);
        Assert.InRange(statuses, 1, messages);
    }

    [Theory, InlineData(4, 8), InlineData(3, 16)]
    public void Many_idle_nodes_send_half_as_many_heartbeats_if_their_timeout_allows_it(int responseTimeoutTicks, int heartbeats)
    {
        var net = new CoreNet(CoreNet.Defaults with { ResponseTimeoutTicks = responseTimeoutTicks }).With(9);
        net.Run(5);
        var messages = 0;
        net.Received = (_, _) => messages++;
        net.Stepped = static core => Assert.Equal((8, 0), (core.Members.Count(), core.QuietMembers.Count()));
        net.Run(16);
        Assert.Equal(heartbeats * 9 * 8, messages);
    }

    [Theory, InlineData(0), InlineData(0.5), InlineData(1), InlineData(1.5)]
    public void Many_idle_nodes_report_a_write_within_a_second(double phaseSeconds)
    {
        var net = new CoreNet(CoreNet.Defaults).With(9);
        net.Run(5 + phaseSeconds);
        net.Delays = static (from, to) => from == 0 && to == 8 ? [] : [1];
        var isReported = false;
        net.Received = (core, message) => isReported |= core == net[8] && message.GetStatusOrDefault(net[0].WriterId).KnownWatermark.Sequence == 1;
        net.Write(0, 1, 1);
        net.Run(1.01);
        Assert.True(isReported);
    }

    [Theory, InlineData(8), InlineData(9)]
    public void An_idle_member_may_be_late_by_a_second_more_than_the_response_timeout(int nodeCount)
    {
        var net = new CoreNet(CoreNet.Defaults).With(nodeCount);
        net.Run(5);
        net.Delays = static (from, _) => from == 0 ? [1900] : [1];
        net.Stepped = core => Assert.Equal(nodeCount - 1, core.Members.Count());
        net.Run(8);

        net.Stepped = null;
        net.Delays = static (from, _) => from == 0 ? [] : [1];
        net.Run(1.9 + 4.25);
        Assert.Equal(nodeCount - 2, net[1].Members.Count());
    }

    [Theory, InlineData(8, false), InlineData(9, false), InlineData(8, true), InlineData(9, true)]
    public void A_slow_transfer_costs_neither_a_member_nor_an_entry(int nodeCount, bool delaysWrite)
    {
        var net = new CoreNet(CoreNet.Defaults).With(nodeCount);
        net.Write(0, 1, 1);
        net.Run(5);

        // The messages from node 0 to node 1 wait behind a transfer of 16 KiB per second. The loop does what the driver does on each tick.
        net.Delays = static (from, to) => (from, to) == (0, 1) ? [] : [1];
        if (delaysWrite)
            net.Write(0, 2, 2);
        var (meter, bytes) = (new TransferMeter(), 0);
        for (var tick = 0; tick < 60; tick++)
        {
            bytes += 4096;
            foreach (var peer in net[1].QuietMembers.ToArray())
            {
                if (meter.OnSample(bytes, net.Now))
                    net[1].OnTransferring(peer);
                bytes = 0;
            }

            net.Run(CacheSettings.TickInterval.TotalSeconds);
            Assert.Equal((nodeCount - 1, 0), (net[1].Members.Count(), net.Invalidated));
        }
    }

    [Fact]
    public void A_node_with_the_shortest_timeout_keeps_the_members_that_send_fewer_heartbeats()
    {
        _net.Start(8, ownSettings: CoreNet.Defaults with { ResponseTimeoutTicks = 1 });
        _net.Run(5);
        _net.Stepped = static core => Assert.Equal(8, core.Members.Count());
        _net.Delays = static (_, _) => [200];
        _net.Run(16);
    }

    [Fact]
    public void A_new_node_does_not_copy_a_value_that_a_closed_writer_has_removed()
    {
        var net = new CoreNet(CoreNet.Defaults).With(3);
        net.Write(0, 1, 1);
        net.Run(3);

        // Node 1 misses the removal, and has the most values. The new node meets both nodes before their next heartbeats.
        net.Delays = static (from, to) => (from, to) == (2, 1) ? [] : [1];
        net.Write(2, 1, null);
        net.Cores.Remove(2);
        net.Run(0.01);
        net.Start(3);
        net.Flush(3);
        net.Run(0.01);
        net[3].OnKnownPeersConnected(hasFoundAllMembers: true, net.Now);
        net.LookUp(3, 1);
        net.Run(0.01);
        Assert.Equal((2, 1, null), (net[3].Members.Count(), net.Peek(1, 1), net.Peek(3, 1)));
        net.Run(15);
        Assert.Equal((true, null), (net[3].IsWarm, net.Peek(3, 1)));
    }

    [Fact]
    public void A_new_node_becomes_a_member_without_messages_between_the_others()
    {
        _net.Run(3);
        var (newcomer, messages) = (_net.Start(8), 0);
        _net.Received = (core, message) => messages += core != newcomer && message.SenderId != newcomer.WriterId ? 1 : 0;
        _net.Flush(8);
        _net.Run(0.01);
        Assert.All(_net.Cores.Values, static core => Assert.Equal(8, core.Members.Count()));
        Assert.Equal(0, messages);
    }

    [Fact]
    public void A_node_that_misses_a_write_and_the_next_heartbeats_learns_of_it_from_the_others()
    {
        _net.Write(0, 1, 1);
        _net.Run(5);
        _net.Delays = static (_, to) => to == 7 ? [] : [1];
        _net.Write(0, 1, 2);
        _net.Run(2);
        _net.Cores.Remove(0);
        _net.Delays = static (_, _) => [1];
        Assert.Equal(1, _net.Peek(7, 1));
        _net.Run(6);
        Assert.Equal(2, _net.Peek(7, 1));
    }
}
