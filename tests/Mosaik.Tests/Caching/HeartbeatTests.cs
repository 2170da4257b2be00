namespace Mosaik.Tests.Caching;

/// <summary>Heartbeats list the other writers only while the nodes disagree about them.</summary>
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
