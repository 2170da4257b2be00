using Mosaik.Networking.Protocol;

namespace Mosaik.Tests.Networking.Relays;

/// <summary>Which relays a node chooses.</summary>
public sealed class HomeRelaysTests
{
    private readonly HomeRelays _homes = new(["a", "b", "c"]);

    [Fact]
    public void The_first_to_answer_is_home_and_the_next_is_the_reserve()
    {
        _homes.OnProbed("b", Ms(10));
        Assert.Equal(["b"], _homes.SelectedUrls);
        _homes.OnProbed("a", null);
        _homes.OnProbed("c", Ms(20));
        Assert.Equal(["b", "c"], _homes.SelectedUrls);
        Assert.Null(_homes.PublishedUrl);
        _homes.OnConnectionChanged("b", true);
        Assert.Equal("b", _homes.PublishedUrl);
    }

    [Fact]
    public void Only_a_far_nearer_relay_changes_the_choice()
    {
        Round(10, 20, 30);
        Connect("a", "b");
        Assert.Equal(["a", "b"], _homes.SelectedUrls);
        Round(10, 7, 30);
        Round(10, 7, 30);
        Assert.Equal(["a", "b"], _homes.SelectedUrls); // 7 is not below two thirds of 10
        Round(10, 6, 30);
        Round(10, 6, 30);
        Assert.Equal(["b", "a"], _homes.SelectedUrls);
        Assert.Equal("b", _homes.PublishedUrl);
    }

    [Fact]
    public void One_slow_probe_does_not_change_the_home_relay()
    {
        Round(10, 20, 30);
        Connect("a", "b");
        Round(10, 20, 30);
        Round(100, 20, 30);
        Assert.Equal("a", _homes.PublishedUrl);
        Round(100, 20, 30);
        Assert.Equal("b", _homes.PublishedUrl);
    }

    [Fact]
    public void A_relay_is_dropped_after_two_consecutive_failures()
    {
        Round(10, 20, 30);
        Connect("a", "b");
        Round(null, 20, 30);
        Assert.Equal(["a", "b"], _homes.SelectedUrls);
        Round(null, 20, 30);
        Assert.Equal(["b", "c"], _homes.SelectedUrls);
        Round(null, null, null);
        Round(null, null, null);
        Assert.Empty(_homes.SelectedUrls);
        Round(10, 20, 30);
        Assert.Equal(["a", "b"], _homes.SelectedUrls);
    }

    [Fact]
    public void The_reserve_takes_over_when_the_connection_breaks()
    {
        Round(10, 20, 30);
        Connect("a", "b");
        _homes.OnConnectionChanged("a", false);
        Assert.Equal(("b", 2), (_homes.PublishedUrl, _homes.SelectedUrls.Count));
        _homes.OnConnectionChanged("a", true);
        Assert.Equal("b", _homes.PublishedUrl); // switching back would be a needless address change
    }

    private static TimeSpan? Ms(double? milliseconds) => milliseconds is { } known ? TimeSpan.FromMilliseconds(known) : null;

    private void Connect(params string[] urls)
    {
        foreach (var url in urls)
            _homes.OnConnectionChanged(url, true);
    }

    private void Round(double? a, double? b, double? c)
    {
        _homes.OnProbed("a", Ms(a));
        _homes.OnProbed("b", Ms(b));
        _homes.OnProbed("c", Ms(c));
        _homes.OnRoundEnded();
    }
}
