using Mosaik.Cli.Watching;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary><c>mosaik top</c> renders an overview at any terminal size, and responds to keys.</summary>
public sealed class ScreenTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(56).AddHours(12);

    private static readonly NodeView[] Nodes =
    [
        .. Enumerable.Range(0, 40).Select(static i => new NodeView(SecretKey.FromText($"{i}").PeerId, i == 30 ? "倉庫🍎" : $"web-{i}", NodeState.Up)
        {
            Address = $"192.168.100.{i}:50000", Rtt = TimeSpan.FromMilliseconds(i), Uptime = TimeSpan.FromHours(i), CpuPercent = i == 20 ? 99 : 1, Tags = [("a", "a")],
        }).Select(static node => node.Name == "web-7" ? new NodeView(node.Id, node.Name, NodeState.Unresponsive) { Outage = (Now, OutageReason.PortClosed) } : node),
    ];

    private static readonly NetworkOverview WithoutHealth = new("n", Now)
    {
        Nodes = Nodes,
        GetNodeName = static id => Nodes.Single(node => node.Id == id).Name,
        Streams = [.. Enumerable.Range(0, 12).Select(static i => new StreamView($"{i}", $"stream{i}") { Type = "Datum", SendRate = i * 1000.5, BytesPerSecond = 1e9 })],
        Groups =
        [
            .. Enumerable.Range(0, 9).Select(static i => new GroupView($"{i}", $"group{i}")
            {
                Type = "Machine", ItemCount = i % 3 == 0 ? i : null, Members = [.. Nodes.Skip(i == 4 ? 10 : 0).Take(3).Select(static node => new MemberView(node.Id, "follower"))],
            }),
        ],
    };

    private static readonly NetworkOverview Example = WithoutHealth with { Health = HealthAnalyzer.Analyze(WithoutHealth) };

    [Fact]
    public void It_fits_into_every_terminal()
    {
        for (var width = 1; width < 200; width += 7)
        {
            for (var height = 1; height < 120; height += 13)
            {
                var lines = OverviewRenderer.RenderLines(Example, width, height);
                Assert.InRange(lines.Count, 1, height);
                Assert.All(lines, line => Assert.InRange(TextWidth.Measure(line), 0, width));
            }
        }

        Assert.Equal((6, "倉"), (TextWidth.Measure("倉庫🍎"), TextWidth.Truncate("倉庫🍎", 3)));
    }

    [Fact]
    public void A_narrow_terminal_keeps_the_main_columns_and_a_short_one_counts_the_omitted_rows()
    {
        var narrow = string.Join('\n', OverviewRenderer.RenderLines(Example, 32));
        Assert.StartsWith("web-7 does not answer.\nCause  web-7: its port is\n       closed, so", narrow, StringComparison.Ordinal);
        Assert.Contains("ROLE", narrow, StringComparison.Ordinal);
        Assert.DoesNotContain("TYPE", narrow, StringComparison.Ordinal);
        var low = string.Join('\n', OverviewRenderer.RenderLines(Example, 200, 40));
        Assert.Contains("NODES (and ", low, StringComparison.Ordinal);
        Assert.Contains("STREAMS", low, StringComparison.Ordinal);
        Assert.DoesNotContain(" more)", string.Join('\n', OverviewRenderer.RenderLines(Example)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "! web-7 ", "web-0 ")]
    [InlineData("s", "web-0 ", "web-1 ")]
    [InlineData("ss", "web-20 ", "web-0 ")]
    [InlineData("sss", "web-39 ", "web-38 ")]
    [InlineData("/group4\r", "web-10 ", "web-11 ")]
    [InlineData("/web-3q\b\rs", "web-3 ", "web-31 ")]
    [InlineData("/web-3\r\e", "! web-7 ", "web-0 ")]
    public void Keys_sort_and_search(string keys, string first, string second)
    {
        var rows = OverviewRenderer.RenderLines(Example, screen: After(keys)).SkipWhile(static line => line != "NODES").Skip(2).ToList();
        Assert.StartsWith(first, rows[0], StringComparison.Ordinal);
        Assert.StartsWith(second, rows[1], StringComparison.Ordinal);
    }

    [Fact]
    public void Keys_show_events_and_quit()
    {
        Assert.Contains("EVENTS", OverviewRenderer.RenderLines(Example, screen: After("e")));
        Assert.Equal((null, null), (After("q"), After("\e")));
    }

    [Fact]
    public void Different_builds_are_named_and_keep_their_column_in_a_narrow_terminal()
    {
        var build = StatusSource.ShortenCommit($"0.2.0+{new string('a', 40)}");
        var mixed = WithoutHealth with { Nodes = [Nodes[0] with { Version = build }, Nodes[1] with { Version = "0.1.0" }, Nodes[2] with { Version = build }] };
        Assert.Equal(["The versions of Mosaik differ: 0.1.0 on web-1; 0.2.0+aaaaaaaa on web-0 and web-2."], HealthText.DescribeVersions(mixed));
        Assert.Contains(OverviewRenderer.RenderLines(mixed, 60), static line => line.Contains("0.2.0+aaaaaaaa", StringComparison.Ordinal));
        Assert.Contains("""{"version":"0.1.0","nodes":["web-1"]}""", OverviewJson.Format(mixed, isHealthOnly: true), StringComparison.Ordinal);
        Assert.Equal(["The version of Mosaik is 0.1.0."], HealthText.DescribeVersions(mixed with { Nodes = [mixed.Nodes[1]] }));
    }

    private static ScreenState? After(string keys) => keys.Aggregate<char, ScreenState?>(new ScreenState(), static (view, key) => view?.HandleKey(new ConsoleKeyInfo(
        key, key switch { '\r' => ConsoleKey.Enter, '\b' => ConsoleKey.Backspace, '\e' => ConsoleKey.Escape, _ => ConsoleKey.None }, false, false, false)));
}
