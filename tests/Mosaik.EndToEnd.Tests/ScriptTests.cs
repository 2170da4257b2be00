using System.Diagnostics;
using System.Text;
using Mosaik.Cli.Commands;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The CLI in scripts: arguments, standard streams, signals and exit codes.</summary>
public sealed class ScriptTests
{
    private static readonly PeerId Somebody = SecretKey.FromText("somebody").PeerId;

    [Theory]
    [InlineData("pub -S s", "all lines of stdin were delivered")]
    [InlineData("sub -S s --count 5", "line 5 arrived")]
    [InlineData("peers", "the peers were listed")]
    [InlineData("top --once", "the report was printed")]
    [InlineData("map set m k v --member", "the write was confirmed; it may or may not have been applied")]
    [InlineData("map dump m --member", "the map was read")]
    [InlineData("sub -S s", null), InlineData("peers --watch --json", null), InlineData("map watch m", null)]
    public async Task A_signal_fails_a_command_that_has_unfinished_work(string command, string? undone)
    {
        var tool = await ToolCall.RunAsync([], [.. command.Split(' '), "-n", "e2e-signal", "-l", "127.0.0.1:0"], isInterrupted: true);
        Assert.Equal(undone is null ? 0 : 1, tool.ExitCode);
        Assert.Equal(undone is null ? [] : [$"mosaik: interrupted before {undone}"], tool.Errors.Split('\n').Skip(1));
    }

    [Theory]
    [InlineData(1, "joined"), InlineData(3, "expired"), InlineData(4, "unresponsive")]
    [InlineData(5, "recovered"), InlineData((int)NodeEventKind.TakenBack, "rolledBack"), InlineData(12, "groupFailed"), InlineData(13, "slowConsumer")]
    [InlineData(15, "clockSkew"), InlineData(16, "networkMismatch")]
    [InlineData(17, "identityConflict"), InlineData(18, "identityConflictResolved")]
    public void An_event_has_its_documented_name(int kind, string name)
    {
        var json = EventsCommand.FormatJson(new EventView(1, DateTimeOffset.UnixEpoch, new NodeEvent((NodeEventKind)kind), []));
        Assert.EndsWith($$""","reportedBy":[],"health":"healthy","event":"{{name}}"}""", json, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/?"), InlineData("pub /h"), InlineData("set add paths /? -?")]
    public async Task A_slash_option_shows_help_unless_it_can_be_an_argument(string command)
    {
        var tool = await ToolCall.RunAsync(command.Split(' '));
        Assert.Equal(0, tool.ExitCode);
        Assert.Contains("Usage:", tool.Output, StringComparison.Ordinal);
    }

    [Theory, Slow]
    [InlineData("peers"), InlineData("top --once"), InlineData("set add paths /?")]
    public async Task A_command_that_finds_no_peer_reports_why_each_seed_node_failed(string command)
    {
        using var silent = FreePorts.Silent();
        var own = SecretKey.FromText("own").PeerId;
        var tool = await ToolCall.RunAsync(
        [
            .. command.Split(' '), "-n", "e2e-silent", "-l", "127.0.0.1:0", "-s", "own", "--wait", "100ms",
            "--peer", $"{Somebody.ToString().ToUpperInvariant()}@{silent.LocalEndPoint}, {own}\r",
        ]);
        Assert.Equal(1, tool.ExitCode);
        Assert.Contains($"no peer was found within 100 ms: {Somebody:S}@{silent.LocalEndPoint} does not answer", tool.Errors, StringComparison.Ordinal);
        Assert.EndsWith($"; {own:S} has the same identity as this command's own node", tool.Errors, StringComparison.Ordinal);
    }

    [Theory, Slow]
    [InlineData("id -s s >/dev/full", 1, "mosaik: No space left on device")]
    [InlineData("id -s s >&-", 1, "mosaik: standard output is closed")]
    [InlineData("id -s s >&- 2>&-", 1, "")]
    [InlineData("id -s \"$(printf 'B\\374ro')\"", 2, "mosaik: argument 3 is not UTF-8")]
    public async Task Unusable_standard_streams_and_arguments_are_reported_in_one_line(string command, int exitCode, string line)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs /dev/full and /proc");
        var tool = Programs.Tool;
        using var process = Process.Start(new ProcessStartInfo("sh", ["-c", $"dotnet \"$0\" {command}", tool]) { RedirectStandardError = true })!; // sh exists
        var errors = await process.StandardError.ReadToEndAsync().WaitAsync(BusyMachine.Timeout);
        await process.WaitForExitAsync();
        Assert.StartsWith(line, errors.TrimEnd().Split('\n')[^1], StringComparison.Ordinal);
        Assert.Equal(exitCode, process.ExitCode);
    }

    [Fact, Slow]
    public async Task Invalid_utf8_is_rejected_with_its_line_number_and_earlier_lines_are_delivered()
    {
        await using var node = await ProtocolNode.StartAsync("e2e-latin", new NetworkOptions { BindAddresses = [new(System.Net.IPAddress.Loopback, 0)] });
        await using var lines = node.Streams.Consume<string>("lines");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "-n", "e2e-latin", "-S", "lines", "--text", "-l", "127.0.0.1:0", "-p", node.Local.Address.ToString());
        var file = Path.GetTempFileName();
        await File.WriteAllBytesAsync(file, [.. "Büro\n"u8, .. Encoding.Latin1.GetBytes("Büro\nlast\n")]);
        await publisher.FeedAsync(file);
        File.Delete(file);

        Assert.Equal(1, await publisher.ExitAsync());
        Assert.Contains("mosaik: line 2 of stdin is not UTF-8", publisher.Errors, StringComparison.Ordinal);
        Assert.Equal("Büro", await lines.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout));
        Assert.False(lines.TryRead(out _));
    }

    [Fact]
    public void A_line_of_invalid_utf8_keeps_its_bytes_in_JSON()
    {
        Assert.Equal("""{"line":"Büro"}""", SubCommand.FormatJson([.. "Büro"u8]));
        Assert.EndsWith(""","base64":"Qvxybw=="}""", SubCommand.FormatJson(Encoding.Latin1.GetBytes("Büro")), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_peers_path_is_reported_only_when_it_changes()
    {
        await using var node = await ProtocolNode.StartAsync("e2e-paths", new NetworkOptions { BindAddresses = [new(System.Net.IPAddress.Loopback, 0)] });
        await using var other = await ProtocolNode.StartAsync("e2e-paths", new NetworkOptions { BindAddresses = [new(System.Net.IPAddress.Loopback, 0)] });
        await node.SyncWithAsync(other.Local.Address);
        var (changes, peers) = (new Cli.PeerChangeTracker(), node.Discovery.Catalog.Peers);
        Assert.True(Assert.Single(changes.Update(peers, static _ => "relayed")).IsNew);
        Assert.Empty(changes.Update(peers, static _ => "relayed"));
        Assert.Empty(changes.Update(peers, static _ => null));
        var (_, isNew, hasOtherEntry, way) = Assert.Single(changes.Update(peers, static _ => "direct"));
        Assert.Equal((false, false, "direct"), (isNew, hasOtherEntry, way));
    }
}
