using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;

namespace Mosaik.Tests.Networking;

/// <summary>Tests the failure detector's core, which is checked every 250 ms.</summary>
public sealed class PeerStateCoreTests
{
    private readonly PeerStateCore _core = new(static connection => (((Wire)connection).Acknowledgements, ((Wire)connection).Bytes));
    private TimeSpan _now, _rtt;
    private int _probeCount;

    [Fact]
    public void A_peer_is_silent_after_two_seconds_of_probes_until_it_answers()
    {
        var wire = Open();
        Assert.Equal("AAAAAAAASS", Watch(wire, 10));
        Assert.Equal(4, _probeCount);
        wire.Acknowledgements++;
        Assert.Equal("A", Watch(wire, 1));
    }

    [Fact]
    public void A_long_round_trip_extends_both_timeouts()
    {
        _rtt = TimeSpan.FromMilliseconds(250);
        var wire = Open();
        Assert.Equal("AAAAAAAAAAAAS", Watch(wire, 13));
        _core.OnPortClosed(wire, _now);
        Assert.Equal("SSSSSE", Watch(wire, 6));
    }

    [Fact]
    public void A_pause_of_this_node_does_not_count_against_the_peer()
    {
        var wire = Open();
        Watch(wire, 1);
        _now += TimeSpan.FromMinutes(1);
        Assert.Equal("AAAAS", Watch(wire, 5));
    }

    [Fact]
    public void A_pause_of_this_node_does_not_confirm_a_closed_port()
    {
        var wire = Open();
        _core.OnPortClosed(wire, _now);
        _now += TimeSpan.FromSeconds(1);
        Assert.Equal("AE", Watch(wire, 2));
    }

    [Theory]
    [InlineData(true, "AAAAAAAAA", 0), InlineData(false, "AAAAAAAAS", 4)]
    public void Only_acknowledgements_count_for_the_other_connections(bool acknowledges, string expected, int probeCount)
    {
        var (busy, quiet) = (Open(), Open());
        Assert.Equal(expected, Watch(quiet, 9, () => (busy.Acknowledgements, busy.Bytes) = (acknowledges ? busy.Bytes + 1 : 0, busy.Bytes + 1)));
        Assert.Equal(probeCount, _probeCount);
        Assert.Equal("AAAAAAAAA", Watch(busy, 9, () => busy.Bytes++));
    }

    [Fact]
    public void A_closed_port_counts_for_all_connections_to_the_process_unless_it_is_refuted()
    {
        var (first, second) = (Open(), Open());
        first.Bytes++;
        Assert.Equal([first, second], _core.OnPortClosed(second, _now));
        Assert.Empty(_core.OnPortClosed(second, _now));
        second.Acknowledgements++;
        Assert.Equal("AAAA", Watch(first, 4));

        _core.OnPortClosed(second, _now);
        Assert.Equal("AEEE", Watch(first, 4));
    }

    [Fact]
    public void The_connections_to_a_restarted_peer_share_no_evidence()
    {
        var old = Open();
        old.Acknowledgements++;
        var current = Open();
        Assert.Equal("AAAAAAAAS", Watch(old, 9, () => current.Acknowledgements++));
        Assert.Equal([old], _core.OnPortClosed(old, _now));
        Assert.Equal("SE", Watch(old, 2, () => current.Acknowledgements++));
        Assert.Equal("A", Watch(current, 1));
    }

    [Fact]
    public void The_byte_counters_of_a_custom_transport_show_silence_and_recovery()
    {
        var watch = new ByteCountWatch();
        var states = "";
        for (var i = 0; i < 6; i++)
        {
            states += watch.Check(i < 5 ? 100 : 101, rtt: null, i * PeerStateCore.ProbeInterval, out var shouldProbe).ToString()[0];
            _probeCount += shouldProbe ? 1 : 0;
        }

        Assert.Equal(("AAAASA", 4), (states, _probeCount));
    }

    private Wire Open()
    {
        var wire = new Wire();
        _core.Add(wire);
        return wire;
    }

    /// <summary>Returns the first letter of the state at each check.</summary>
    private string Watch(Wire wire, int checks, Action? traffic = null) => string.Concat(Enumerable.Range(0, checks).Select(_ =>
    {
        _now += TimeSpan.FromMilliseconds(250);
        traffic?.Invoke();
        var state = _core.Check(wire, PeerStateCore.ProbeInterval, _rtt, _now, out var shouldProbe);
        _probeCount += shouldProbe ? 1 : 0;
        return state.ToString()[0];
    }));

    private sealed class Wire : PeerStateCore.Connection
    {
        public long Acknowledgements { get; set; }

        public long Bytes { get; set; }
    }
}
